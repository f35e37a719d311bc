/**
 * The digest mark, a feature of both machines. It changes nothing. Its place in the log tells all
 * replicas at which revision to compare their states.
 */

import { struct } from "../../../common/base/codec.ts";
import type { Feature } from "./feature.ts";
import { MOVES_VERSION } from "./versions.ts";

export interface DigestMarkTypes {
  readonly command: { readonly kind: "markDigest" };
  readonly result: { readonly kind: "digestMarked" };
}

export function digestMark<State, Scope>(
  tag: number,
): Feature<State, Scope, DigestMarkTypes["result"], DigestMarkTypes> {
  const apply = (): DigestMarkTypes["result"] => ({ kind: "digestMarked" });
  return {
    commands: { markDigest: { tag, version: MOVES_VERSION, fields: struct({}), apply } },
    results: { digestMarked: { tag, fields: struct({}) } },
  };
}
