/**
 * The keyspace of a node that names none (law 55): the one that its connection has ensured. Where
 * that choice is not clear, or would leave the node's own data unserved, `join` throws.
 */

import type { KeyspaceRecord } from "../../common/wire/api.ts";
import type { EpochMemory } from "../fence/epochs/epochs.ts";
import { type LineageStore, markedKeyspaces } from "../fence/lineage/own-data.ts";
import type { JoinOptions } from "./join-options.ts";

const CHOICE = 'list those that it serves in keyspaces, or give keyspaces: "all"';

/** Throws a TypeError if the options name no keyspaces, unless exactly one was ensured. */
export function withKeyspaces(
  given: JoinOptions,
  ensured: Iterable<string> = [],
): { readonly options: JoinOptions; readonly implied: string | undefined } {
  if (given.keyspaces !== undefined) return { options: given, implied: undefined };
  const names = [...ensured];
  const [only] = names;
  if (only !== undefined && names.length === 1)
    return { options: { ...given, keyspaces: [only] }, implied: only };
  const what = only === undefined ? "none" : `several (${names.join(", ")})`;
  throw new TypeError(
    `node ${given.id} names no keyspaces, and its connection has ensured ${what}; ${CHOICE}`,
  );
}

export interface OwnRecords {
  readonly epochs: EpochMemory;
  readonly store: LineageStore | undefined;
  readonly read: (names: readonly string[]) => Promise<ReadonlyMap<string, KeyspaceRecord>>;
}

/** Throws a TypeError if the node has stored local data of another keyspace that still exists. */
export async function checkNoOtherData(
  nodeId: string,
  implied: string,
  { epochs, read, store }: OwnRecords,
): Promise<void> {
  const copies = (await store?.copies()) ?? [];
  // A store knows what it has dropped. A high-water mark stays after its range has left.
  const recorded = new Set(copies.map(({ keyspace }) => keyspace));
  const stored = new Set([
    ...copies.filter(({ isDropped }) => !isDropped).map(({ keyspace }) => keyspace),
    ...markedKeyspaces(epochs).filter((name) => !recorded.has(name)),
  ]);
  stored.delete(implied);
  if (stored.size === 0) return;
  const records = await read([...stored]);
  const others = [...stored].filter((name) => records.get(name)?.dataKind === "local");
  if (others.length === 0) return;
  throw new TypeError(
    `node ${nodeId} names no keyspaces, so it would serve only ${implied}, but it has local data ` +
      `of ${others.join(", ")}; ${CHOICE}`,
  );
}
