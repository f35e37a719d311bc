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
  struct,
  text,
  uint,
  unionOf,
} from "../../../common/base/codec.ts";
import { mapSettings, type SettingValues } from "../../../common/base/keyspace-settings.ts";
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
  hasState: [173, bool],
  isImporting: [174, bool],
  isOneCopyStated: [175, bool],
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

// A binary form for objects whose fields are all optional: a list of the fields that are set, each
// after its tag. A new field therefore leaves the bytes of every value without it unchanged.

type TaggedFields<T> = {
  readonly [Name in keyof T]-?: readonly [tag: number, codec: Codec<NonNullable<T[Name]>>];
};

interface Field {
  readonly kind: string;
  readonly value: unknown;
}

/** Fields are written in the order of their tags. An unknown tag is an error. */
function tagged<T extends object>(fields: TaggedFields<T>): Codec<T> {
  const declared = Object.entries<readonly [number, Codec<unknown>]>(fields);
  const forms = declared
    .map(([name, [tag, value]]) => [name, { tag, fields: struct({ value }) }] as const)
    .toSorted(([, a], [, b]) => a.tag - b.tag);
  const codec = list(unionOf<Field>(new Map(forms)));
  return {
    write(writer, object) {
      const all = forms.map(([kind]): Field => ({ kind, value: Reflect.get(object, kind) }));
      const set = all.filter(({ value }) => value !== undefined);
      codec.write(writer, set);
    },
    read: (reader) => Object.fromEntries(codec.read(reader).map((f) => [f.kind, f.value])) as T,
  };
}
