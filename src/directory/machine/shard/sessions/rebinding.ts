/**
 * Rebinding a node id to a new directory, as a shard sees it (law 13, decision 0054). The shard
 * confirms that nothing here depends on the old directory, and fences the requests for a session
 * that are already on their way. It changes nothing else, so an abandoned attempt does no harm.
 */

import type { Revision } from "../../../../common/base/brands.ts";
import { struct, text } from "../../../../common/base/codec.ts";
import { refused, type ShardResult } from "../answers.ts";
import { claimsOf } from "../restore/claims.ts";
import { gateOf, missingReports, restoreBlock } from "../restore/gate.ts";
import type { EntryScope, Keyspace, ShardFeature, ShardState } from "../state.ts";
import { type Holder, knownHolder, type RangeStatus, revisionCodec, sameHolder } from "../types.ts";
import { COPIES_VERSION } from "../../common/versions.ts";

declare module "../commands.ts" {
  interface ShardFeatures {
    rebinding: { command: ConfirmRebinding; result: never };
  }
}

/** Names the old directory. Idempotent. From cluster version 4. */
export interface ConfirmRebinding extends Holder {
  readonly kind: "confirmRebinding";
  /** The revision at which the root recorded the rebinding. */
  readonly rootRevision: Revision;
}

/** What keeps an id bound to its directory. The obstacles that need an operator come first. */
export const REBINDING_OBSTACLES = ["data", "report", "session", "restore"] as const;
export type RebindingObstacle = (typeof REBINDING_OBSTACLES)[number];

export const REBINDING: ShardFeature<"rebinding"> = {
  commands: {
    confirmRebinding: {
      tag: 170,
      version: COPIES_VERSION,
      fields: struct({ nodeId: text, dataUuid: text, rootRevision: revisionCodec }),
      apply: confirmRebinding,
    },
  },
};

export function rebindingObstacle(
  state: ShardState,
  node: Holder,
  timeMs: number,
): RebindingObstacle | undefined {
  const { nodeId } = node;
  const session = state.sessions.get(nodeId);
  const local = state.keyspaces
    .toValues()
    .filter(({ isClosed, terms }) => terms.dataKind === "local" && !isClosed);
  const isListed = ({ terms: { keyspaceId } }: Keyspace): boolean =>
    (session?.held.get(keyspaceId)?.size ?? 0) > 0 ||
    state.moves.copies.get(keyspaceId)?.has(nodeId) === true;
  if (local.some(isListed)) return "data";
  // A waiting process asks again and again, so the walks below wait for the session's end.
  if (session !== undefined) return "session";
  if (missingReports(state).includes(nodeId)) return "report";
  const hasData =
    local.some(({ ranges }) => ranges.filter(({ status }) => mayHold(node, status)).size > 0) ||
    state.moves.retired.toValues().some((copies) => copies.some((one) => one.nodeId === nodeId)) ||
    hasOpenClaim(state, node);
  if (hasData) return "data";
  // While no session can open, a node without one need not be down.
  return restoreBlock(state, undefined, timeMs) === undefined ? undefined : "restore";
}

/** From this entry on, a session opens only if its server had seen the rebinding at the root. */
function confirmRebinding(
  state: ShardState,
  _scope: EntryScope,
  command: ConfirmRebinding,
): ShardResult {
  if (rebindingObstacle(state, command, state.timeMs) !== undefined)
    return refused("nodeAlive", command.nodeId);
  state.registryFloor = Math.max(state.registryFloor, command.rootRevision) as Revision;
  return { kind: "done" };
}

function mayHold(node: Holder, status: RangeStatus): boolean {
  const { holder, intendedNodeId } = status;
  if (knownHolder(holder) !== undefined) return sameHolder(holder, node);
  return intendedNodeId === node.nodeId || isOnUnknownNode(status);
}

/** Data whose node is not on record, as after cluster version 1, may be on any node. */
export function isOnUnknownNode(status: RangeStatus): boolean {
  const { acceptedEpoch, epoch, holder, intendedNodeId, owner, replicas } = status;
  if (knownHolder(holder) !== undefined || intendedNodeId !== undefined) return false;
  const isElsewhere = replicas.length > 0 || (owner !== undefined && acceptedEpoch === epoch);
  return !isElsewhere && (acceptedEpoch > 0 || holder !== undefined);
}

/** The node reported data to a restore that awaits other nodes, or has lost the data's keyspace. */
function hasOpenClaim(state: ShardState, node: Holder): boolean {
  const kinds = new Map(
    state.keyspaces.toValues().map(({ terms }) => [terms.name, terms.dataKind]),
  );
  const isUndecided = gateOf(state).awaited.size > 0;
  return claimsOf(state)
    .segments.toValues()
    .some(({ claims, name }) => {
      const isOpen = !kinds.has(name) || (isUndecided && kinds.get(name) === "local");
      return isOpen && claims.some((claim) => claim.kind !== "trace" && sameHolder(claim, node));
    });
}
