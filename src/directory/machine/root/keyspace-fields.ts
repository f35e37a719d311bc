/**
 * The optional fields of a keyspace's record, and their one stored form (decision 0121). From
 * cluster version 7, creations, updates and snapshots all carry them in that form.
 */

import type { Revision } from "../../../common/base/brands.ts";
import {
  bool,
  brandedUint,
  byteString,
  type Codec,
  list,
  oneOf,
  text,
  uint,
} from "../../../common/base/codec.ts";
import { mapSettings, type SettingValues } from "../../../common/base/keyspace-settings.ts";
import { tagged, type TaggedFields } from "../common/tagged-fields.ts";
import { keyspaceProfile, type RootState } from "./state.ts";
import {
  type KeyspaceFields,
  type KeyspaceRecord,
  labelCodec,
  type StoredSettings,
} from "./types.ts";

const settingFields = mapSettings(({ tag, values }) => [tag, codecOf(values)] as const);

export const keyspaceFieldsCodec: Codec<KeyspaceFields> = tagged<KeyspaceFields>({
  ...(settingFields as TaggedFields<StoredSettings>),
  adviseOnly: [101, bool],
  splitKeys: [103, list(byteString)],
  isDeleting: [104, bool],
  purgesData: [105, bool],
  updatedRevision: [106, brandedUint<Revision>()],
  replicasRevision: [107, brandedUint<Revision>()],
  pendingMinInSync: [172, uint],
});

function codecOf(values: SettingValues): Codec<unknown> {
  switch (values.kind) {
    case "count":
    case "duration":
    case "size":
      return uint;
    case "word":
      return oneOf(values.words);
    case "character":
      return text;
    case "labels":
      return list(labelCodec);
  }
}

/**
 * Before cluster version 7 the mark is stored together with the whole policy. The record gets that
 * policy too, so that it equals the record of a server that loads the mark from a snapshot.
 */
export function markedAsDeleting(state: RootState, keyspace: KeyspaceRecord): KeyspaceRecord {
  return { ...keyspace, ...keyspaceProfile(state, keyspace.keyspaceId).policy, isDeleting: true };
}
