/**
 * A binary form for objects whose fields are all optional: a list of the fields that are set, each
 * after its tag. A new field therefore leaves the bytes of every value without it unchanged.
 */

import { type Codec, list, struct, unionOf } from "../../../common/base/codec.ts";

export type TaggedFields<T> = {
  readonly [Name in keyof T]-?: readonly [tag: number, codec: Codec<NonNullable<T[Name]>>];
};

interface Field {
  readonly kind: string;
  readonly value: unknown;
}

/** Fields are written in the order of their tags. An unknown tag is an error. */
export function tagged<T extends object>(fields: TaggedFields<T>): Codec<T> {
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
