// `cadastre cluster recover`: has one surviving server plan a recovery from a lost quorum, and with
// --yes apply it. The servers check that no majority answers them, and the CLI that none answers
// it.
import type { Result } from "../../base/result.ts";
import type { ClusterStatus, Refusal } from "../../wire/api.ts";
import { EXIT } from "../../wire/errors.ts";
import { DEADLINE_MS_MAX } from "../../wire/limits.ts";
import type { RecoverRequest, RecoveryPlan } from "../../wire/rpcs/backups.ts";
import type { CliContext } from "../context.ts";
import { CliError } from "../failure.ts";
import { askServers, nobodyAnswers } from "../status/ask-servers.ts";
import { type Connection, type VerbWorld, withConnection } from "../verb-world.ts";
import { refusedError } from "./describe.ts";
import { choicesOf, type GenerationFlags, grantsText } from "./restore-options.ts";

export interface RecoverFlags extends GenerationFlags {
  readonly server?: number;
  readonly yes?: boolean;
}

/** A large state is copied, rewritten and read again. */
const APPLY_TIMEOUT_MS = 300_000;
const POLL_MS = 100;

interface Survivor {
  readonly address: string;
  readonly status: ClusterStatus;
}

export async function recover(
  world: VerbWorld,
  context: CliContext,
  flags: RecoverFlags,
): Promise<void> {
  await withConnection(world, context, async (connection) => {
    const { address, status } = await chooseSurvivor(world, context, connection, flags);
    const { isOldClusterDead: _, ...choices } = choicesOf(flags);
    const apply = flags.yes === true;
    const ask = (request: RecoverRequest): Promise<Result<RecoveryPlan, Refusal>> => {
      const channel = connection.channels(address);
      const asked = channel.services.cluster.recover(request, { timeoutMs: DEADLINE_MS_MAX });
      return asked.finally(() => channel.close());
    };
    const planned = await ask({ ...choices, apply: false });
    if (!planned.ok) throw refusedError(address, planned.error);
    const answer = apply ? await ask({ ...choices, apply }) : planned;
    // The server goes on with a recovery that outlasts the call.
    if (!answer.ok && answer.error.reason !== "UNCERTAIN")
      throw refusedError(address, answer.error);
    const plan = answer.ok ? answer.value : planned.value;
    const { serverId } = status.header;
    if (apply) await untilLeading(world, connection, address, plan.generation);
    const { generation, lostIds, sources, survivorIds } = plan;
    context.print({
      json: () => ({
        applied: apply,
        serverId,
        generation,
        survivorIds,
        lostIds,
        groups: sources.map((one) => ({ ...one, lastIndex: String(one.lastIndex) })),
      }),
      text: () => [...planLines(plan), ...closingLines(plan, serverId, flags)].join("\n"),
    });
  });
}

async function chooseSurvivor(
  world: VerbWorld,
  { options: { timeoutMs } }: CliContext,
  connection: Connection,
  { server }: RecoverFlags,
): Promise<Survivor> {
  const nowMs = (): number => world.wallNow().getTime();
  const answers = await askServers(connection, { timeoutMs, nowMs });
  if (answers.every(({ status }) => status === undefined)) throw nobodyAnswers(answers);
  const survivors = answers.flatMap(({ address, status }) =>
    status === undefined || status.abstention !== undefined ? [] : [{ address, status }],
  );
  const chosen = survivors.find(
    ({ status }) => (server ?? status.header.serverId) === status.header.serverId,
  );
  if (chosen === undefined) {
    const who = server === undefined ? "no server is" : `server ${server} is not`;
    throw new CliError({
      message: `${who} an active member that answers`,
      remedy: "see `cadastre status`; if no server has its data, restore a backup",
      exit: EXIT.unavailable,
    });
  }
  const ours = survivors.filter(
    ({ status }) => status.header.clusterId === chosen.status.header.clusterId,
  );
  const ids = [...new Set(ours.map(({ status }) => status.header.serverId))].toSorted(
    (a, b) => a - b,
  );
  const hasQuorum = ours.some(({ status }) =>
    status.groups.every(
      ({ membership: { voterServerIds: voters } }) =>
        2 * voters.filter((id) => ids.includes(id)).length > voters.length,
    ),
  );
  if (!hasQuorum) return chosen;
  throw new CliError({
    message: `a majority of the servers answers (${ids.join(", ")})`,
    remedy: "there is nothing to recover; replace a lost server with `cadastre cluster replace`",
    exit: EXIT.conflict,
  });
}

/** The server restarts inside its process. */
async function untilLeading(
  world: VerbWorld,
  connection: Connection,
  address: string,
  generation: number,
): Promise<void> {
  for (let waitedMs = 0; waitedMs < APPLY_TIMEOUT_MS; waitedMs += POLL_MS) {
    await world.sleep(POLL_MS);
    const channel = connection.channels(address);
    const answer = await channel.services.cluster
      .getRestoreStatus({}, { timeoutMs: 1_000 })
      .finally(() => channel.close());
    if (answer.ok && answer.value.header.generation === generation) return;
  }
  throw new CliError({
    message: `${address} was asked to recover, but has not come back in generation ${generation}`,
    remedy: "read its log, and start it again if it has exited",
    exit: EXIT.unavailable,
  });
}

function planLines({ lostIds, sources, survivorIds }: RecoveryPlan): string[] {
  return [
    `Surviving servers: ${survivorIds.join(", ")}. Lost: ${lostIds.join(", ")}.`,
    ...sources.map(
      ({ group, lastIndex, serverId }) =>
        `Group ${group}: the log of server ${serverId}, up to index ${lastIndex}.`,
    ),
  ];
}

function closingLines(
  { generation }: RecoveryPlan,
  serverId: number,
  flags: RecoverFlags,
): string[] {
  if (flags.yes === true) {
    return [
      `Recovered. Server ${serverId} is now the only server, in generation ${generation}.`,
      "Add new servers with `cadastre cluster add`, under new ids and with empty data directories.",
      grantsText(flags),
    ];
  }
  return [
    `Server ${serverId} would become the only server, in generation ${generation}. All others ` +
      "would be removed for good. Changes that only the lost servers had would be gone.",
    "Nothing was changed. If the lost servers will never run again, repeat this with --yes.",
  ];
}
