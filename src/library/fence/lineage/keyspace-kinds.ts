/**
 * What a node knows of its keyspaces: which have local data, and how they place their keys. After a
 * rebuild, an operator creates each keyspace again. With another hash function its keys would be
 * looked for in the wrong place, so the node remembers the old one and refuses such a keyspace.
 */

import type { KeyspaceRecord } from "../../../common/wire/api.ts";
import type { Client } from "../../client/client.ts";
import { keyspacesByName } from "../../client/shards/keyspace-list.ts";
import type { EventRange } from "../seat-events.ts";
import type { Layout } from "./lineage-record.ts";
import { generationOfEpoch } from "./own-data.ts";

/** Twice as many as a cluster can have, so the rest are of deleted keyspaces. */
const KEYSPACES_MAX = 2_000;

export type Granted = Pick<EventRange, "epoch" | "epochFloor" | "keyspace">;

interface Kind extends Layout {
  readonly isLocal: boolean;
}

export class KeyspaceKinds {
  readonly #client: Client;
  readonly #kinds = new Map<string, Kind>();

  constructor(client: Client) {
    this.#client = client;
  }

  isLocal(keyspace: string): boolean {
    return this.#kinds.get(keyspace)?.isLocal === true;
  }

  async readAll(signal: AbortSignal | undefined): Promise<void> {
    const records = await keyspacesByName(this.#client, { signal });
    this.#kinds.clear();
    for (const [keyspace, record] of records)
      this.#note({ keyspace, epochFloor: 0, generation: 0 }, record);
  }

  /** Asks only for the unknown ones. A name has one kind for each epoch floor and generation. */
  async read(granted: readonly Granted[], signal: AbortSignal): Promise<void> {
    if (this.#kinds.size > KEYSPACES_MAX) this.#kinds.clear();
    const unknown = granted.filter((one) => !isOf(this.#kinds.get(one.keyspace), one));
    if (unknown.length === 0) return;
    const names = unknown.map(({ keyspace }) => keyspace);
    const records = await keyspacesByName(this.#client, { names, signal });
    for (const { epoch, epochFloor = 0, keyspace } of unknown) {
      const generation = generationOfEpoch(epoch);
      this.#note({ keyspace, epochFloor, generation }, records.get(keyspace));
    }
  }

  /** Why the keyspace of a grant, which was read, does not fit the data that the node has. */
  misfit(layouts: readonly Layout[], grant: Granted): string | undefined {
    const [was, is] = [earlierLayout(layouts, grant), this.#kinds.get(grant.keyspace)];
    if (was === undefined || (is?.isLocal === true && is.keys === was.keys)) return undefined;
    const flags = was.keys === "range" ? "--kind range" : `--kind hash --hash-function ${was.keys}`;
    return (
      `this node stored keyspace ${was.keyspace} with \`${flags} --data local\`, but it was ` +
      "created again with other settings, so its keys would not be found; repeat the rebuild or " +
      "restore, and create it like that; only to give that data up, delete the keyspace"
    );
  }

  /** Adds the layouts of these grants, as far as they were read. Returns the same list if it can. */
  withLayouts(layouts: readonly Layout[], granted: readonly Granted[]): readonly Layout[] {
    let all = layouts;
    for (const grant of granted) {
      const kind = this.#kinds.get(grant.keyspace);
      if (kind === undefined || !isOf(kind, grant) || hasLayout(all, grant)) continue;
      const { isLocal, ...layout } = kind;
      if (!isLocal) continue;
      all = [...all.filter(({ keyspace }) => keyspace !== grant.keyspace), layout];
    }
    return all.length > KEYSPACES_MAX ? all.slice(-KEYSPACES_MAX) : all;
  }

  #note(of: Omit<Layout, "keys">, record: KeyspaceRecord | undefined): void {
    const [keys, isLocal] = [record?.hashFunction ?? "range", record?.dataKind === "local"];
    this.#kinds.set(of.keyspace, { ...of, keys, isLocal });
  }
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
