/**
 * What a node knows of its keyspaces: which have local data, and how they place their keys. After a
 * rebuild, an operator creates each keyspace again. With another hash function or state setting,
 * its keys would be looked for in the wrong place. So the node remembers both, and refuses that.
 */

import type { KeyspaceRecord } from "../../../common/wire/api.ts";
import type { Client } from "../../client/client.ts";
import { keyspacesByName } from "../../client/shards/keyspace-list.ts";
import type { EventRange } from "../seat-events.ts";
import type { Layout } from "./lineage-record.ts";
import { generationOfEpoch } from "./own-data.ts";

/** As many as a cluster can have. */
const KEYSPACES_MAX = 1_000;
/** The directory's record is written whole after each grant, so it has to stay small. */
const LAYOUTS_MAX = 128;

export type Granted = Pick<EventRange, "epoch" | "epochFloor" | "keyspace">;

export interface Kind extends Layout {
  readonly isLocal: boolean;
}

/** By keyspace name. */
type Kinds = ReadonlyMap<string, Kind>;

export class KeyspaceKinds {
  readonly #client: Client;
  readonly #kinds = new Map<string, Kind>();

  constructor(client: Client) {
    this.#client = client;
  }

  /** Returns which of these keyspaces have local data. Without names, it reads all. */
  async readLocal(names: readonly string[], signal?: AbortSignal): Promise<ReadonlySet<string>> {
    const records = await keyspacesByName(this.#client, { names, signal });
    this.#kinds.clear();
    const local = new Set<string>();
    for (const [keyspace, record] of records) {
      const kind = this.#note({ keyspace, epochFloor: 0, generation: 0 }, record);
      if (kind.isLocal) local.add(keyspace);
    }
    return local;
  }

  /** Asks only for the unknown ones. A name has one kind for each epoch floor and generation. */
  async read(granted: readonly Granted[], signal: AbortSignal): Promise<Kinds> {
    const found = new Map<string, Kind>();
    for (const grant of granted) {
      const kind = this.#kinds.get(grant.keyspace);
      if (kind !== undefined && isOf(kind, grant)) found.set(grant.keyspace, kind);
    }
    const unknown = granted.filter(({ keyspace }) => !found.has(keyspace));
    if (unknown.length === 0) return found;
    const names = unknown.map(({ keyspace }) => keyspace);
    const records = await keyspacesByName(this.#client, { names, signal });
    for (const { epoch, epochFloor, keyspace } of unknown) {
      const of = { keyspace, epochFloor: epochFloor ?? 0, generation: generationOfEpoch(epoch) };
      found.set(keyspace, this.#note(of, records.get(keyspace)));
    }
    return found;
  }

  #note(of: Omit<Layout, "keys">, record: KeyspaceRecord | undefined): Kind {
    const keys = (record?.hashFunction ?? "range") + (record?.hasState === true ? " --state" : "");
    const kind = { ...of, keys, isLocal: record?.dataKind === "local" };
    this.#kinds.set(of.keyspace, kind);
    const [oldest] = this.#kinds.size > KEYSPACES_MAX ? this.#kinds.keys() : [];
    if (oldest !== undefined) this.#kinds.delete(oldest);
    return kind;
  }
}

/** Why a keyspace does not fit the data that the node has stored in an earlier generation. */
export function misfitOf(was: Layout | undefined, is: Kind | undefined): string | undefined {
  if (was === undefined || (is?.isLocal === true && is.keys === was.keys)) return undefined;
  const flags = was.keys === "range" ? "--kind range" : `--kind hash --hash-function ${was.keys}`;
  return (
    `this node stored keyspace ${was.keyspace} with \`${flags} --data local\`, but it was ` +
    "created again with other settings, so its keys would not be found; repeat the rebuild or " +
    "restore with the next --generation, and create it like that; only to give that data up, " +
    "delete the keyspace"
  );
}

/** Adds the keyspaces with local data. Returns the same list if there are none. */
export function withLayouts(layouts: readonly Layout[], kinds: Iterable<Kind>): readonly Layout[] {
  let all = layouts;
  for (const { isLocal, ...layout } of kinds) {
    if (isLocal) all = [...all.filter(({ keyspace }) => keyspace !== layout.keyspace), layout];
  }
  return all.length > LAYOUTS_MAX ? all.slice(-LAYOUTS_MAX) : all;
}

export function hasLayout(layouts: readonly Layout[], grant: Granted): boolean {
  return layouts.some((one) => isOf(one, grant));
}

/** The layout of the data that a grant continues, if a restore or a rebuild lies in between. */
export function earlierLayout(layouts: readonly Layout[], grant: Granted): Layout | undefined {
  const now = generationOfEpoch(grant.epoch);
  if (now === 0) return undefined;
  return layouts.find(
    ({ epochFloor, generation, keyspace }) =>
      keyspace === grant.keyspace && epochFloor === (grant.epochFloor ?? 0) && generation < now,
  );
}

function isOf(layout: Layout | undefined, { epoch, epochFloor, keyspace }: Granted): boolean {
  return (
    layout?.keyspace === keyspace &&
    layout.epochFloor === (epochFloor ?? 0) &&
    layout.generation === generationOfEpoch(epoch)
  );
}
