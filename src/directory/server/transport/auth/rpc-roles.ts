/**
 * The role that each path of the client port needs, from the RPC declarations. Every method of the
 * public proto files must have one, or no server starts, with or without TLS.
 */

import { assert } from "../../../../common/base/assert.ts";
import { HEARTBEAT } from "../../../../common/wire/streams/heartbeat.ts";
import { LOOKUP_STREAM } from "../../../../common/wire/streams/lookup-stream.ts";
import { methodRows, METHODS, publicServices } from "../../../../common/wire/methods.ts";
import { MUTATION_STREAM } from "../../../../common/wire/streams/mutation-stream.ts";
import { protoMethodsOf } from "../../../../common/wire/protobuf/schema.ts";
import type { Role } from "../../../../common/wire/rpc.ts";
import { HEALTH } from "../../../../common/wire/standard/health.ts";
import { REFLECTION_PATHS } from "../../../../common/wire/standard/reflection.ts";
import { WATCH_MANY } from "../../../../common/wire/streams/watch-many.ts";

export interface PathRule {
  readonly path: string;
  readonly role: Role | undefined;
  readonly kind?: "unary" | "serverStream";
}

/** The role that opens a duplex stream. Each item is checked again, as the call that it carries. */
const STREAM_ROLES: readonly PathRule[] = [
  { path: LOOKUP_STREAM.path, role: METHODS.directory.lookupBatch.role },
  { path: WATCH_MANY.path, role: METHODS.directory.watch.role },
  { path: MUTATION_STREAM.path, role: MUTATION_STREAM.role },
  { path: HEARTBEAT.path, role: HEARTBEAT.role },
  ...REFLECTION_PATHS.map((path) => ({ path, role: "reader" }) as const),
];

export function declaredRules(): readonly PathRule[] {
  return [...methodRows().map(({ row }) => row), ...Object.values(HEALTH), ...STREAM_ROLES];
}

export function rulesByPath(
  rules: readonly PathRule[] = declaredRules(),
): ReadonlyMap<unknown, PathRule> {
  const byPath = new Map(rules.map((rule) => [rule.path, rule]));
  for (const service of publicServices()) {
    for (const { path } of protoMethodsOf(service)) {
      assert(byPath.get(path)?.role !== undefined, `${path} declares the role that it needs`);
    }
  }
  return byPath;
}
