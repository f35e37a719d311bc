/**
 * What a storage node's data directory records about the cluster that its data belongs to (law 49),
 * and the record's form as JSON.
 */

import type { Epoch, GroupId } from "../../../common/base/brands.ts";
import type { SeenEpochs } from "../../../common/wire/api.ts";

export interface LineageRecord {
  /** Of the node's local data; undefined: it has none, or its cluster had no lineage. */
  readonly lineage: string | undefined;
  /** The keyspaces in which the node may have stored local data before it knew a lineage. */
  readonly unproven: readonly string[];
  readonly seen: SeenEpochs | undefined;
  /** The last step that the node's store has recorded. A store with less is an older image. */
  readonly storeStep?: number | undefined;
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

export function lineageToJson({ lineage, seen, storeStep, unproven }: LineageRecord): StoredForm {
  const epochs = (seen?.epochs ?? []).map(
    ({ epoch, group, key, keyspace }) =>
      [keyspace, group, Buffer.from(key).toString("base64"), epoch] as const,
  );
  return { lineage, unproven, storeStep, seen: seen && { ...seen, epochs } };
}

/** The caller has verified the checksum of the text that `json` was parsed from. */
export function jsonToLineage(json: unknown): LineageRecord {
  const { lineage, seen, storeStep, unproven } = json as StoredForm;
  const epochs = (seen?.epochs ?? []).map(([keyspace, group, base64, epoch]) => {
    return { keyspace, group, key: new Uint8Array(Buffer.from(base64, "base64")), epoch };
  });
  return { lineage, unproven, storeStep, seen: seen && { ...seen, epochs } };
}
