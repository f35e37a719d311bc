/**
 * The pipeline of an RPC: the stages between the transport and the handler, in order (decision
 * 0055). It is composed at start-up, and a stage that the RPC's declaration does not call for adds
 * nothing to it.
 */

import { type ApiServices, methodOf } from "../../../common/wire/api-services.ts";
import type { Refusal } from "../../../common/wire/api.ts";
import { byMethod } from "../../../common/wire/methods.ts";
import { endWhenRefused, refuseIfInactive, refuseWhileInactive } from "./abstention.ts";
import type { CallHost, Pipelines, Run, Stage } from "./call-host.ts";
import { meter } from "./metering.ts";
import { followSplit } from "./moved-ranges.ts";
import { askLeader, relayToHolder, requireReplica } from "./routing.ts";
import { awaitVersion, isKnownUnserved, refuseUnserved } from "./versions.ts";

/** A call from a client passes all three lists. A stream passes only `refuseStream`. */
const FROM_CLIENT: readonly Stage[] = [meter, refuseWhileInactive];
/** A call that a handler makes for a part of its answer enters here. */
const FROM_HANDLER: readonly Stage[] = [awaitVersion, relayToHolder];
/** A call that another server has relayed enters here, so it cannot be relayed in a circle. */
const FROM_PEER: readonly Stage[] = [awaitVersion, requireReplica, askLeader, followSplit];

/** `handlers` has one function for each RPC, under the RPC's name. It takes `host` first. */
export function composePipelines(
  host: CallHost,
  handlers: Readonly<Record<string, unknown>>,
): Pipelines {
  const handled = byMethod<ApiServices>(({ method }) =>
    (handlers[method] as (server: CallHost) => unknown).bind(undefined, host),
  );
  const refuseStream = (): Refusal | undefined =>
    refuseIfInactive(host) ?? (isKnownUnserved(host) ? refuseUnserved(host) : undefined);
  const behind = (stages: readonly Stage[], inner: ApiServices): ApiServices =>
    byMethod((named) => {
      const { row } = named;
      const last = methodOf(inner, named);
      if (row.kind !== "unary")
        return stages === FROM_CLIENT ? endWhenRefused(last, refuseStream) : last;
      return stages.reduceRight<Run>((next, stage) => stage(next, { ...named, row }, host), last);
    });
  const fromPeer = behind(FROM_PEER, handled);
  const fromHandler = behind(FROM_HANDLER, fromPeer);
  return { fromClient: behind(FROM_CLIENT, fromHandler), fromHandler, fromPeer };
}
