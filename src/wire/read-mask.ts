/**
 * Read masks of lists (AIP-157): which fields of each record are sent. They act where an answer
 * becomes bytes, so that services and the client library know whole records only.
 */

import { type Codec, Flaw, list, text, toSnakeCase } from "./codec.ts";
import { MASK_PATHS_MAX } from "./limits.ts";
import { fieldsOf } from "./public-protos.ts";

/** By the fields' names in the program. */
export type ReadMask = "all" | ReadonlyMap<string, ReadMask>;

type Plain = Readonly<Record<string, unknown>>;

const paths = list(text({ min: 1, max: 128, pattern: /^[\w.*]+$/, form: "names with dots" }), {
  max: MASK_PATHS_MAX,
});

/** The mask in a list's request, whose paths are those of the message `record`. */
export function readMaskOf(
  record: string,
): Pick<Codec<ReadMask, never, { readonly readMask: { paths: string[] } | null }>, "fromProto"> {
  return {
    fromProto: ({ readMask }) => {
      const given = paths.fromProto(readMask?.paths ?? []);
      if (given instanceof Flaw) return given.within("read_mask.paths");
      let mask: ReadMask | undefined;
      for (const [at, path] of given.entries()) {
        const names = resolve(record, path === "*" ? [] : path.split("."));
        if (names instanceof Flaw) return names.within(`read_mask.paths[${at}]`);
        mask = withPath(mask, names);
      }
      return mask ?? "all";
    },
  };
}

/** What a mask leaves of a message's plain form. */
export function applyMask(mask: ReadMask, value: unknown): unknown {
  if (mask === "all" || value === null || value === undefined) return value;
  const kept: Record<string, unknown> = {};
  for (const [name, inner] of mask) kept[name] = applyMask(inner, (value as Plain)[name]);
  return kept;
}

function resolve(message: string | undefined, path: readonly string[]): readonly string[] | Flaw {
  const [first, ...rest] = path;
  if (first === undefined) return [];
  if (message === undefined) return new Flaw(`goes on with "${first}" where it must end`);
  const fields = fieldsOf(message);
  const field = fields.find(({ name }) => toSnakeCase(name) === first);
  if (field === undefined) {
    const known = fields.map(({ name }) => toSnakeCase(name)).join(", ");
    return new Flaw(`names "${first}", but ${message} has only ${known}`);
  }
  const inner = resolve(field.message, rest);
  return inner instanceof Flaw ? inner : [field.name, ...inner];
}

function withPath(mask: ReadMask | undefined, [first, ...rest]: readonly string[]): ReadMask {
  if (first === undefined || mask === "all") return "all";
  return new Map(mask).set(first, withPath(mask?.get(first), rest));
}
