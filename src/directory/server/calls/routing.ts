/**
 * The stages that bring a call to a server that can answer it (decision 0048). A handler does not
 * route: it fails with "noReplica" when it meets a group that this server lacks.
 */

import { type GroupId, ROOT_GROUP, type ServerId } from "../../../common/base/brands.ts";
import { failed, ok } from "../../../common/base/result.ts";
import { methodOf } from "../../../common/wire/api-services.ts";
import type { Header } from "../../../common/wire/api.ts";
import { methodRows, type NamedRow } from "../../../common/wire/methods.ts";
import { isElsewhere, mayBeElsewhere } from "../groups/cluster-groups.ts";
import { countdown, within } from "../peers/countdown.ts";
import { callPeer, lacksReplica } from "../peers/failover.ts";
import { type PeerMethod, peerMethod } from "../peers/methods.ts";
import type { CallHost, Run, Stage, UnaryRpc } from "./call-host.ts";
import { findPart } from "./find-keyspace.ts";
import { refuseElsewhere } from "./open-shard.ts";

type Relay = PeerMethod<unknown, unknown>;

/** Operators' calls to one server stay on that server. */
const RELAYED = methodRows().filter(
  ({ row }) => row.kind === "unary" && row.group !== "chosenByCaller",
);
const TO_HOLDER = relaysOf(RELAYED, "held");
/** While servers are replaced, one can lack any group. Every release answers reads in this form. */
const TO_ANY_SERVER = relaysOf(
  RELAYED.filter(({ row, service }) => !row.mutates && service !== "cluster"),
  "publicRead",
);

/** Starts the countdown, and sends the call to another server if this one lacks its group. */
export const relayToHolder: Stage = (next, { row }, host) => {
  const [toHolder, toAnyServer] = [TO_HOLDER.get(row.path), TO_ANY_SERVER.get(row.path)];
  const relay: Run = async (request, context) => {
    const own = await next(request, context);
    if (own.ok || !lacksReplica(own.error)) return own;
    const lacked = Number(own.error.metadata["group"]) as GroupId;
    const isPlaced = mayBeElsewhere(host) && isElsewhere(host, lacked);
    const [method, group] = isPlaced ? [toHolder, lacked] : [toAnyServer, ROOT_GROUP];
    if (method === undefined) return own;
    const answer = await callPeer(host, { group, method, request }, context);
    if (answer.ok) return ok(asOwn(host.self, answer.value));
    return isPlaced || answer.error.metadata["cause"] !== "noAnswer" ? answer : own;
  };
  return (request, context) =>
    (toAnyServer || mayBeElsewhere(host) ? relay : next)(request, countdown(host, context));
};

/** Keeps a handler from answering out of the empty placeholder of a shard that is elsewhere. */
export const requireReplica: Stage = (next, { row }, host) => {
  if (row.group === "chosenByCaller") return next;
  const run: Run = async (request, context) => {
    const group = namedPlace(row, request);
    if (typeof group === "number" && isElsewhere(host, group)) {
      return failed(refuseElsewhere(host, group));
    }
    const before = host.replacedShards();
    const answer = await next(request, context);
    // If a replica was deleted under the handler, it runs again, unless it has changed something.
    const mayHaveApplied = row.mutates && (answer.ok || answer.error.reason === "UNCERTAIN");
    return mayHaveApplied || before === host.replacedShards() ? answer : run(request, context);
  };
  return (request, context) => (mayBeElsewhere(host) ? run : next)(request, context);
};

/**
 * Only a shard's leader receives reports of load and readiness, and a caller behind a load balancer
 * may never reach it. If the leader does not answer in half of the time, this server does.
 */
export const askLeader: Stage = (next, { row }, host) => {
  const { asksLeader } = row;
  const relay = TO_HOLDER.get(row.path);
  if (asksLeader === undefined || relay === undefined) return next;
  const method: Relay = { ...relay, target: "leader", retry: "never" };
  return async (request, context) => {
    let group = namedPlace(row, request);
    const isForLeader = asksLeader(request as object);
    if (group === undefined || !isForLeader) return next(request, context);
    if (typeof group === "string") {
      const place = await findPart(host, { keyspace: group }, context);
      if (!place.ok) return place;
      ({ group } = place.value.shard.access);
    }
    if (host.holders.candidates(group, "leader").length === 0) return next(request, context);
    const half = within(context, context.timeoutMs / 2);
    const answer = await callPeer(host, { group, method, request }, half);
    return answer.ok ? ok(asOwn(host.self, answer.value)) : next(request, context);
  };
};

/** Clients learn from a header which server is at the address that they called. */
export function asOwn<Answer>(self: ServerId, answer: Answer): Answer {
  const { header, otherHeaders } = answer as { header: Header; otherHeaders?: readonly Header[] };
  const own = (one: Header): Header => ({ ...one, serverId: self });
  return {
    ...answer,
    header: own(header),
    ...(otherHeaders && { otherHeaders: otherHeaders.map(own) }),
  };
}

/** Returns the group, or the name of the keyspace, that the request names. */
function namedPlace({ group }: UnaryRpc["row"], request: unknown): GroupId | string | undefined {
  return typeof group === "function" ? group(request as object) : undefined;
}

function relaysOf(rpcs: readonly NamedRow[], framing: Relay["framing"]): Map<string, Relay> {
  const relayOf = (named: NamedRow): Relay =>
    peerMethod({
      name: named.row.path.slice(1),
      codecs: named.row,
      framing,
      target: "holder",
      retry: named.row.mutates ? "ifNotApplied" : "hedge",
      serve: (host: CallHost, request, context) =>
        methodOf(host.services("fromPeer"), named)(request, context),
    });
  return new Map(rpcs.map((named) => [named.row.path, relayOf(named)]));
}
