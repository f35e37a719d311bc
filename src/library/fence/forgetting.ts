/**
 * Forgetting deleted keyspaces (law 45). The node asks the cluster about the names that it knows,
 * so it also learns of deletions that happened while it was down.
 *
 * High-water marks go only if the keyspace kept no data on its nodes. Any node without marks may be
 * granted such a range (law 17), so a node that forgets them is no less safe than a new one. The
 * marks of local data go when a purge has erased that data (replication/deletion.ts).
 */

import type { Revision } from "../../common/base/brands.ts";
import { WHOLE_SPAN } from "../../common/base/span.ts";
import { ITEMS_MAX } from "../../common/wire/limits.ts";
import { CoordinationError } from "../client/errors.ts";
import { sleep } from "../client/wait.ts";
import type { GroupContext } from "./group/group-context.ts";
import type { KeyPositions } from "./guard/key-positions.ts";
import type { SeatOptions } from "./seat-options.ts";

export const FORGET_EVERY_MS = 300_000;

export interface ForgettingContext extends Pick<
  GroupContext,
  "client" | "epochs" | "fail" | "stopped" | "timers"
> {
  /** What the seat keeps in memory by keyspace. */
  readonly tables: Pick<KeyPositions, "forget" | "keyspaces">;
  readonly onGone: SeatOptions["onGone"];
}

/** Runs until the seat stops. While the root does not change, a round is one small call. */
export async function forgetDeletedKeyspaces(context: ForgettingContext): Promise<void> {
  const { epochs, fail, stopped, tables, timers } = context;
  let checked: Revision | undefined;
  for (;;) {
    await sleep(timers, FORGET_EVERY_MS, stopped);
    if (stopped.aborted) return;
    try {
      const { revision } = (await ask(context, [])).header;
      const names =
        revision === checked ? [] : [...tables.keyspaces(), ...(epochs.markedKeyspaces?.() ?? [])];
      const distinct = [...new Set(names)];
      while (distinct.length > 0) await forgetAmong(context, distinct.splice(0, ITEMS_MAX));
      checked = revision;
    } catch (error) {
      if (!(error instanceof CoordinationError))
        return fail(
          "INTERNAL",
          `the epoch store failed, so this node has stopped: ${String(error)}`,
        );
    }
  }
}

async function forgetAmong(context: ForgettingContext, names: readonly string[]): Promise<void> {
  const { client, epochs, onGone, stopped, tables } = context;
  const { deletedWithoutData = [], missingNames = [] } = await ask(context, names);
  for (const name of missingNames) if (tables.forget(name)) onGone?.(name);
  const foreign = epochs.origins?.foreignKeyspaces(client.clusterId ?? "") ?? [];
  const marks = deletedWithoutData
    .filter((name) => !foreign.includes(name))
    .map((name) => [name, epochs.highWater(name, WHOLE_SPAN)] as const);
  const highest = new Map<string, number>(marks.filter(([, epoch]) => epoch > 0));
  if (highest.size === 0 || epochs.dropMarks === undefined) return;
  // A name can be taken again at any time. An answer speaks only for the marks that were read
  // before it was asked for, and a later keyspace's marks are above those.
  const { deletedWithoutData: confirmed = [] } = await ask(context, [...highest.keys()]);
  if (stopped.aborted) return;
  await epochs.dropMarks(confirmed, ({ epoch, keyspace }) => epoch <= (highest.get(keyspace) ?? 0));
}

function ask(
  { client, stopped: signal }: ForgettingContext,
  checkNames: readonly string[],
): ReturnType<typeof client.keyspaces.listKeyspaces> {
  return client.keyspaces.listKeyspaces({ pageSize: 1, skipCounts: true, checkNames }, { signal });
}
