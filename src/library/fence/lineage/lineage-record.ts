/**
 * What a storage node's data directory records about the cluster that its data belongs to (law 49),
 * and the record's form as JSON.
 */

import type { Epoch, GroupId } from "../../../common/base/brands.ts";
import type { SeenEpochs } from "../../../common/wire/api.ts";
import type { ImportMark, RememberedPurge } from "../../../common/wire/rpcs/cluster/backups.ts";
import type { KnownGeneration } from "../../../common/wire/rpcs/cluster/lineage.ts";

/** How a keyspace with local data placed its keys when the node last got a range or a copy. */
export interface Layout {
  readonly keyspace: string;
  readonly epochFloor: number;
  readonly generation: number;
  /**
   * The hash function, or "range". For a keyspace with state, " --state" follows. That is no field
   * of its own, so that release 0.6.0 also refuses such data, and names the flag in its message.
   */
  readonly keys: string;
}

export interface LineageRecord {
  /** Of the node's local data; undefined: it has none, or its cluster had no lineage. */
  readonly lineage: string | undefined;
  /** The keyspaces in which the node may have stored local data before it knew a lineage. */
  readonly unproven: readonly string[];
  readonly seen: SeenEpochs | undefined;
  /** The last step that the node's store has recorded. A store with less is an older image. */
  readonly storeStep?: number | undefined;
  readonly layouts?: readonly Layout[] | undefined;
  /** The unproven keyspaces that a cluster did not have, with local data, when it admitted us. */
  readonly unjudged?: { readonly lineage?: string; readonly names: readonly string[] } | undefined;
  /** These two have the latest last. Release 0.6.0 drops them when it writes the record. */
  readonly generations?: readonly KnownGeneration[] | undefined;
  readonly purges?: readonly RememberedPurge[] | undefined;
  /** These two have the latest last too. Release 0.7.0 drops them when it writes the record. */
  readonly partnerIds?: readonly string[] | undefined;
  readonly importMarks?: readonly ImportMark[] | undefined;
}

/** Where the record is kept. */
export interface LineageMemory {
  /** The data directory, for messages. */
  readonly place: string;
  /** The record as of the opening; undefined: an older release has used the directory last. */
  readonly stored: LineageRecord | undefined;
  /** Resolves when the record is durable. Writes take effect in the order of the calls. */
  write(record: LineageRecord): Promise<void>;
}

interface StoredForm extends Omit<LineageRecord, "seen"> {
  readonly seen?:
    | (Omit<SeenEpochs, "epochs"> & {
        readonly epochs: readonly (readonly [string, GroupId, string, Epoch])[];
      })
    | undefined;
}

export function lineageToJson({ seen, ...rest }: LineageRecord): StoredForm {
  const epochs = (seen?.epochs ?? []).map(
    ({ epoch, group, key, keyspace }) =>
      [keyspace, group, Buffer.from(key).toString("base64"), epoch] as const,
  );
  return { ...rest, seen: seen && { ...seen, epochs } };
}

/** The caller has verified the checksum of the text that `json` was parsed from. */
export function jsonToLineage(json: unknown): LineageRecord {
  const { generations, layouts, lineage, purges, seen, storeStep, unjudged, unproven } =
    json as StoredForm;
  const { importMarks, partnerIds } = json as StoredForm;
  const epochs = (seen?.epochs ?? []).map(([keyspace, group, base64, epoch]) => {
    return { keyspace, group, key: new Uint8Array(Buffer.from(base64, "base64")), epoch };
  });
  const history = { ...(generations && { generations }), ...(purges && { purges }) };
  return {
    lineage,
    unproven,
    storeStep,
    layouts,
    unjudged,
    ...history,
    ...(partnerIds && { partnerIds }),
    ...(importMarks && { importMarks }),
    seen: seen && { ...seen, epochs },
  };
}
