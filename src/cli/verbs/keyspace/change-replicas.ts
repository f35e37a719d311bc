// `keyspace update --replicas`. A higher `--min-in-sync` beside it is set only once the new copies
// are in sync, because until then it would refuse every write. The cluster does that by itself,
// so an interrupted command loses nothing.
import { defaultMinInSync } from "../../../common/base/keyspace-settings.ts";
import { commandLine } from "../../../common/base/text/command-line.ts";
import type { CallOptions } from "../../../library/client/calls/call.ts";
import type { Client } from "../../../library/client/client.ts";
import type { KeyspaceRecord } from "../../../common/wire/api.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import { spansOf } from "../../../common/wire/spans.ts";
import type { CliContext } from "../../context.ts";
import { findKeyspace } from "../directory/keyspaces.ts";
import { CliError, usageError } from "../../messages/failure.ts";
import { afterChange, poll } from "../../messages/follow-up.ts";
import type { VerbWorld } from "../../verb-world.ts";
import { type Options, settingsOf, unstatedMinimum } from "./copy-options.ts";
import { usable } from "../../../library/client/shards/keyspace-list.ts";

const POLL_MS = 1_000;
const POLLS_PER_NOTE = 10;
/** After so many looks without a move or a new copy, no node can take the missing ones. */
const IDLE_POLLS_MAX = 30;

export interface Change {
  readonly now: Pick<KeyspaceRecord, "replicas" | "minInSync" | "repairAfterMs">;
  readonly minInSyncLater?: number | undefined;
}

export interface Waiting {
  readonly world: Pick<VerbWorld, "sleep">;
  readonly context: CliContext;
  readonly client: Client;
  readonly call: CallOptions;
}

/** undefined: no option about copies is given. */
export function changeOf(before: KeyspaceRecord, options: Options): Change | undefined {
  const { minInSync: present = 1 } = before;
  const { minInSync = present, replicas } = options;
  const settings = settingsOf(options, replicas ?? before.replicas);
  if (replicas === undefined) return settings && { now: settings };
  if (replicas > 1 && (before.dataKind !== "local" || before.leaseMode !== "exclusive")) {
    throw usageError("--replicas: only with --data local and --mode exclusive", "leave it out");
  }
  if (replicas < minInSync) {
    throw usageError(
      `--replicas: ${replicas} is below the keyspace's --min-in-sync ${minInSync}`,
      `add --min-in-sync ${replicas}, or give at least ${minInSync}`,
    );
  }
  const { replicas: had = 1 } = before;
  const wanted = options.minInSync ?? (had === 1 ? defaultMinInSync(replicas) : present);
  if (wanted === undefined) throw unstatedMinimum();
  if (wanted <= present) return { now: { ...settings, replicas } };
  // The cluster would apply at once a minimum that the earlier number of replicas allows.
  const stated = wanted > had ? options.minInSync : undefined;
  return { now: { ...settings, replicas, minInSync: stated }, minInSyncLater: wanted };
}

export function warnings(before: KeyspaceRecord, after: KeyspaceRecord): string[] {
  const [from, to] = [before.replicas ?? 1, after.replicas ?? 1];
  if (from === to) return [];
  const lines = [
    to > from
      ? "The new copies are built in the background, on nodes with a mover; see `cadastre status`."
      : "The surplus copies are removed in the background, and their data is deleted.",
  ];
  if (from === 1) {
    lines.push("Warning: a runAll that writes to several ranges is now refused with INVALID.");
  }
  return lines;
}

/** Waits for as long as copies are being built. */
export async function raiseMinimum(
  waiting: Waiting,
  name: string,
  minInSync: number,
): Promise<KeyspaceRecord> {
  const { call, client, context, world } = waiting;
  const done = "--replicas is set";
  for (let [polls, idlePolls, fewest] = [0, 0, Infinity]; ; polls++) {
    const keyspace = await poll(context, done, () =>
      findKeyspace(client, name, { ...call, withCounts: true }),
    );
    const missing = keyspace.uncounted === true ? Infinity : (keyspace.missingCopies ?? 0);
    if (missing === 0) break;
    if (polls % POLLS_PER_NOTE === 0 && missing < Infinity)
      context.note(`Missing copies: ${missing}. --min-in-sync is raised when there are none.`);
    const isBusy =
      missing < fewest || (await poll(context, done, () => hasMoves(waiting, keyspace)));
    [idlePolls, fewest] = [isBusy ? 0 : idlePolls + 1, Math.min(fewest, missing)];
    if (idlePolls === IDLE_POLLS_MAX) {
      const again = { replicas: keyspace.replicas ?? 1, "min-in-sync": minInSync };
      const line = commandLine("keyspace update", [name], again);
      throw new CliError({
        message: `${done}, but --min-in-sync is not, because copies are not being built`,
        remedy:
          keyspace.pendingMinInSync === undefined
            ? `see \`cadastre status\`, then run \`${line}\``
            : "see `cadastre status`; the cluster raises it once no copy is missing",
        exit: EXIT.unavailable,
      });
    }
    await world.sleep(POLL_MS);
  }
  const raising = client.keyspaces.updateKeyspace({ keyspace: name, minInSync }, call);
  return usable((await afterChange(done, raising)).keyspace);
}

async function hasMoves({ call, client }: Waiting, keyspace: KeyspaceRecord): Promise<boolean> {
  for (const { group } of spansOf(keyspace)) {
    const filter = { keyspace: keyspace.name, unfinishedOnly: true, group };
    const { moves } = await client.moves.listMoves(filter, call);
    if (moves.some(({ progress }) => progress.copiedBytes > 0)) return true;
  }
  return false;
}
