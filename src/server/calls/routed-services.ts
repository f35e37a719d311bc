/**
 * The public services of a server that may not hold every shard. A call goes to a holder if it
 * names such a shard, or if its handler finds out that it needs one.
 */

import type { GroupId } from "../../base/brands.ts";
import { failed, ok } from "../../base/result.ts";
import {
  type ClusterGroups,
  countdown,
  isElsewhere,
  mayBeElsewhere,
} from "../groups/cluster-groups.ts";
import { lacksReplica } from "./refusals.ts";
import { refuseElsewhere } from "./open-shard.ts";
import { asOwn, callHolder, type HolderMethods } from "../peers/holder-calls.ts";
import {
  type ApiServices,
  type CallContext,
  methodOf,
  type Unary,
} from "../../wire/api-services.ts";
import { byMethod } from "../../wire/methods.ts";

export function routedServices(
  groups: ClusterGroups,
  local: ApiServices,
  methods: HolderMethods,
): ApiServices {
  let replacedCount = 0;
  groups.perShard(
    (shard) => shard,
    () => replacedCount++,
  );
  return byMethod((named) => {
    const { row, service } = named;
    const handle: Unary<unknown, unknown> = methodOf(local, named);
    if (row.kind !== "unary") return handle;
    const runHere: typeof handle = async (request, context) => {
      const group = typeof row.group === "function" ? row.group(request as object) : undefined;
      if (typeof group === "number" && isElsewhere(groups, group))
        return failed(refuseElsewhere(groups, group));
      const before = replacedCount;
      const answer = await handle(request, context);
      // A handler whose replica was deleted under it may have read the empty placeholder.
      const stands =
        before === replacedCount ||
        (row.mutates && (answer.ok || answer.error.reason === "UNCERTAIN"));
      return stands ? answer : runHere(request, context);
    };
    const route: typeof handle = async (request, context) => {
      const own = await runHere(request, context);
      if (own.ok || !lacksReplica(own.error)) return own;
      const group = Number(own.error.metadata["group"]) as GroupId;
      if (!isElsewhere(groups, group)) return own;
      const answer = await callHolder(groups, { group, method: row, request }, context);
      return answer.ok ? ok(asOwn(groups.self, answer.value)) : answer;
    };
    if (service === "cluster" && row.group === "chosenByCaller") return handle;
    methods.serve(row, runHere);
    return (request: unknown, context: CallContext) =>
      mayBeElsewhere(groups)
        ? route(request, countdown(groups, context))
        : handle(request, context);
  });
}
