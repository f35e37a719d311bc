// `cadastre cluster recover`: has one surviving server plan a recovery from a lost quorum, and with
// --yes apply it. That server checks which groups have a quorum among the servers that answer it.
// The CLI may reach more servers, so it checks again.
import type { GroupId, ServerId } from "../../../common/base/brands.ts";
import type { Result } from "../../../common/base/result.ts";
import type { ClusterStatus, GroupStatus, Refusal } from "../../../common/wire/api.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import { DEADLINE_MS_MAX } from "../../../common/wire/limits.ts";
import type { RecoverRequest, RecoveryPlan } from "../../../common/wire/rpcs/cluster/backups.ts";
import type { CliContext } from "../../context.ts";
import { CliError } from "../../messages/failure.ts";
import { askServers, nobodyAnswers } from "../status/ask-servers.ts";
import { type Connection, type VerbWorld, withConnection } from "../../verb-world.ts";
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
  /** These are the members of its cluster that answer the CLI, itself included. */
  readonly reached: readonly ClusterStatus[];
}

export async function recover(
  world: VerbWorld,
  context: CliContext,
  flags: RecoverFlags,
): Promise<void> {
  await withConnection(world, context, async (connection) => {
    const { address, status, reached } = await chooseSurvivor(world, context, connection, flags);
    const { isOldClusterDead: _, ...choices } = choicesOf(flags);
    const apply = flags.yes === true;
    const ask = (request: RecoverRequest): Promise<Result<RecoveryPlan, Refusal>> => {
      const channel = connection.channels(address);
      const asked = channel.services.cluster.recover(request, { timeoutMs: DEADLINE_MS_MAX });
      return asked.finally(() => channel.close());
    };
    const planned = await ask({ ...choices, apply: false });
    checkNeeded(reached, planned);
    if (!planned.ok) throw refusedError(address, planned.error);
    checkLost(reached, planned.value, status);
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
    status === undefined || (status.abstention !== undefined && !isFenced(status))
      ? []
      : [{ address, status }],
  );
  // After a recovery that finished, the servers of earlier generations are no members.
  const members = survivors.filter(({ status: { header } }) =>
    survivors.every(
      ({ status: { header: other } }) =>
        other.clusterId !== header.clusterId || other.generation <= header.generation,
    ),
  );
  const chosen = members.find(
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
  const reached = members
    .map(({ status }) => status)
    .filter(({ header }) => header.clusterId === chosen.status.header.clusterId);
  return { ...chosen, reached };
}

function isFenced({ abstention }: ClusterStatus): boolean {
  return abstention?.reason === "recovering";
}

/** A status lists only the groups that its server holds, so the plan may name others. */
function checkNeeded(
  reached: readonly ClusterStatus[],
  planned: Result<RecoveryPlan, Refusal>,
): void {
  const named = planned.ok
    ? planned.value.sources.map(({ group }) => group)
    : [Number(planned.error.metadata["group"] ?? 0) as GroupId];
  const quorums = quorumsAmong(reached);
  const isWhole = [...named, ...quorums.keys()].every((group) => quorums.get(group) === true);
  if (!isWhole || reached.some(isFenced)) return;
  throw new CliError({
    message: `a majority of the servers answers (${idsOf(reached).join(", ")})`,
    remedy: "there is nothing to recover; replace a lost server with `cadastre cluster replace`",
    exit: EXIT.conflict,
  });
}

/** The recovery cannot fence servers that it takes for lost, so they must be no quorum. */
function checkLost(
  reached: readonly ClusterStatus[],
  { survivorIds }: RecoveryPlan,
  chosen: ClusterStatus,
): void {
  const running = reached.filter(
    (one) => !survivorIds.includes(one.header.serverId) && !isFenced(one),
  );
  const [group] = [...quorumsAmong(running)].find(([, hasQuorum]) => hasQuorum) ?? [];
  if (group === undefined) return;
  throw new CliError({
    message:
      `group ${group} has a quorum among servers ${idsOf(running).join(", ")}, ` +
      `which do not answer server ${chosen.header.serverId}`,
    remedy: "reconnect or stop them, or choose another server with --server",
    exit: EXIT.conflict,
  });
}

/** Tells for each group that these servers hold whether they are a quorum of its newest members. */
function quorumsAmong(servers: readonly ClusterStatus[]): Map<GroupId, boolean> {
  const ids = idsOf(servers);
  const isMajority = (voters: readonly ServerId[]): boolean =>
    2 * voters.filter((id) => ids.includes(id)).length > voters.length;
  const isQuorum = ({
    outgoingServerIds: old,
    voterServerIds,
  }: GroupStatus["membership"]): boolean =>
    isMajority(voterServerIds) && (old.length === 0 || isMajority(old));
  const oldestFirst = servers
    .flatMap(({ groups }) => groups)
    .toSorted((a, b) => a.membership.changeCount - b.membership.changeCount);
  return new Map(oldestFirst.map(({ group, membership }) => [group, isQuorum(membership)]));
}

function idsOf(servers: readonly ClusterStatus[]): ServerId[] {
  return [...new Set(servers.map(({ header }) => header.serverId))].toSorted((a, b) => a - b);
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
    `Surviving servers: ${survivorIds.join(", ")}. Lost: ${lostIds.join(", ") || "none"}.`,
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
      "Stop the other old servers that still run: they take no part any more.",
      "Add new servers with `cadastre cluster add`, under new ids and with empty data directories.",
      grantsText(flags),
    ];
  }
  return [
    `Server ${serverId} would become the only server, in generation ${generation}. All others ` +
      "would be removed for good. Changes that only the lost servers had would be gone.",
    "Every lease would end, also in shards that still work.",
    "Nothing was changed. If the lost servers will never run again, repeat this with --yes.",
  ];
}
