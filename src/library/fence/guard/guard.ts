/**
 * The guard of an owner: may this request be served now (laws 15 and 16). Answers are refusals by
 * the contract's table.
 *
 * Order of the checks: right node; key known here; epoch older; epoch newer, about which the
 * directory is asked; owner; lease; memory. Nothing is learnt from a request.
 */

import { assert } from "../../../common/base/assert.ts";
import type { Epoch } from "../../../common/base/brands.ts";
import { type Bytes, concatBytes } from "../../../common/base/bytes.ts";
import type { Key, WithKey } from "../../../common/base/key.ts";
import { failed, ok, type Result } from "../../../common/base/result.ts";
import type { Span } from "../../../common/base/span.ts";
import { localRefusal } from "../../client/errors.ts";
import type { Descriptor, Refusal } from "../../../common/wire/api.ts";
import {
  type Admission,
  GuardAdmission,
  type GuardedGroup,
  type HeldWorld,
  JoinedAdmissions,
  type JointAdmission,
} from "./admission.ts";
import type { EpochMemory } from "../epochs/epochs.ts";
import { type Hold, holdKindAt, isBeforeEnd } from "../leases/hold.ts";
import type { LoadMeter } from "../load/load-meter.ts";
import type { KeyPositions } from "./key-positions.ts";
import type { Question } from "./unknown-epochs.ts";

/** How long a client should wait for an owner that is about to serve. */
const BEHIND_RETRY_MS = 50;

/** The fields of a data request that the guard checks. */
export interface GuardRequest {
  readonly keyspace: string;
  readonly key: Bytes;
  /** The epoch of the route by which the client found this node. */
  readonly epoch: Epoch;
  /** The node that the client meant to reach, if the request names it. */
  readonly nodeId?: string | undefined;
  /** Set by the wrappers of `cadastre.join`, which judge the application's state themselves. */
  readonly isGated?: boolean | undefined;
  /** The request has passed the guard before, so it does not count as load again. */
  readonly isCounted?: boolean | undefined;
  /** If `key` is a position: the key that was hashed, by which `cadastre top` names it. */
  readonly name?: Key | undefined;
  /**
   * Called for a sampled request. If it returns true, load reports name the key by a digest. If it
   * returns undefined, they do so once another key of the keyspace has been a secret.
   */
  readonly isSecret?: ((key: Bytes) => boolean | undefined) | undefined;
}

/** What the guard looks at. */
export interface GuardWorld extends HeldWorld {
  readonly nodeId: string;
  readonly epochs: EpochMemory;
  readonly groups: readonly GuardedGroup[];
  readonly positions: Pick<KeyPositions, "of">;
  readonly users?: { isUnusable(rangeId: string): boolean } | undefined;
  readonly meter?: LoadMeter | undefined;
  /**
   * The key's range, as the directory has it since this epoch was asked about; undefined: it is
   * being asked.
   */
  askDirectory(question: Question): Descriptor | undefined;
  /** A request is admitted without a lease, because the directory is away (law 14). */
  onAffine(): void;
}

/**
 * Admits a request or refuses it: WRONG_NODE (it was meant for another storage node), STALE_EPOCH
 * (older than the range's), TRANSIENT (this node is behind, not ready yet, or handing the range
 * over), INVALID (the directory never granted that epoch), NOT_OWNER (another node's, its
 * descriptor attached when known), LOST_AUTHORITY (the lease ended), UNTRUSTED (this node does not
 * remember what it must hold).
 *
 * `reuse` is an admission that is finished and that nobody else has: it becomes this one.
 */
export function admit(
  world: GuardWorld,
  given: WithKey<GuardRequest>,
  reuse?: Admission,
): Result<Admission, Refusal> {
  const { keyspace, nodeId } = given;
  if (nodeId !== undefined && nodeId !== world.nodeId) return failed(wrongNode(world, nodeId));
  const key = typeof given.key === "string" ? world.positions.of(keyspace, given.key) : given.key;
  if (key === undefined)
    return failed(behind("this node does not know the keyspace yet; try it again", { keyspace }));
  const request =
    key === given.key ? (given as GuardRequest) : { keyspace, key, epoch: given.epoch, nodeId };
  for (const group of world.groups) {
    const hold = group.keeper.find(keyspace, key);
    if (hold === undefined) continue;
    const refusal = judgeHold(world, hold, request);
    const isLost = refusal?.reason === "LOST_AUTHORITY";
    if (isLost && world.catchUp()) return admit(world, given, reuse);
    if (refusal !== undefined) return failed(refusal);
    if (request.isGated !== true && world.users?.isUnusable(hold.rangeId)) {
      const message = `${rangeOf(hold)} is unhealthy or being handed over; try it again`;
      return failed(behind(message, metadataOf(hold, request)));
    }
    if (given.isCounted !== true)
      world.meter?.count(hold, key, given.name ?? given.key, given.isSecret);
    const isFree = reuse instanceof GuardAdmission && reuse.isFinished;
    const admission = isFree ? reuse : new GuardAdmission(world, group, hold);
    return admission.begin(group, hold, key).accepted;
  }
  return failed(refuseUnheld(world, request));
}

/** Admits all of them, or refuses for the first that can't be admitted. */
export function admitAll(
  world: GuardWorld,
  requests: readonly WithKey<GuardRequest>[],
): Result<JointAdmission, Refusal> {
  assert(requests.length > 0, "a request is for at least one key");
  const parts: Admission[] = [];
  for (const request of requests) {
    const admission = admit(world, request);
    if (!admission.ok) {
      for (const part of parts) part.finish();
      return admission;
    }
    parts.push(admission.value);
  }
  return ok(new JoinedAdmissions(parts));
}

/** undefined: to be admitted. */
function judgeHold(world: GuardWorld, hold: Hold, request: GuardRequest): Refusal | undefined {
  if (request.epoch < hold.epoch) {
    const { descriptor } = hold.record;
    const stale = `stale epoch ${request.epoch}, current is ${hold.epoch}`;
    const message = `${stale}; refresh ${rangeOf(hold)}`;
    const metadata = metadataOf(hold, request);
    return localRefusal("STALE_EPOCH", message, { metadata, descriptors: [descriptor] });
  }
  if (request.epoch > hold.epoch) return refuseNewer(world, hold, request);
  const isServed = hold.kind === "held" || hold.kind === "suspect";
  if (isServed && world.isOpen() && isBeforeEnd(hold, world.clock)) return undefined;
  const kind = world.isOpen() ? holdKindAt(hold, world.clock.nowMs()) : "ended";
  switch (kind) {
    case "held":
    case "suspect":
      return undefined;
    case "affine":
      world.onAffine();
      return undefined;
    case "granted":
      return behind(
        `${rangeOf(hold)} is being taken over; try it again`,
        metadataOf(hold, request),
      );
    case "draining":
    case "closed": {
      const to = hold.handOver?.successorId ?? "another node";
      const message = `${rangeOf(hold)} is being handed over to ${to}; try it again`;
      return behind(message, metadataOf(hold, request));
    }
    case "untrusted": {
      const message = `this node has no record of ${rangeOf(hold)}'s data; ask the directory`;
      return localRefusal("UNTRUSTED", message, { metadata: metadataOf(hold, request) });
    }
    case "expired":
    case "ended": {
      const advice = "back off, ask the directory";
      const message = `this node's lease of ${rangeOf(hold)} has ended; ${advice}`;
      const metadata = metadataOf(hold, request);
      return localRefusal("LOST_AUTHORITY", message, { metadata });
    }
  }
}

/** Either this node is behind, or the epoch was made up: the directory knows which. */
function refuseNewer(world: GuardWorld, hold: Hold, request: GuardRequest): Refusal {
  const told = world.askDirectory(request);
  const metadata = metadataOf(hold, request);
  if (told !== undefined && told.epoch < request.epoch) return neverGranted(request, metadata);
  const known = `this node knows ${rangeOf(hold)} up to epoch ${hold.epoch} only`;
  return behind(`${known}; try it again`, metadata);
}

/** No hold of ours contains the key. */
function refuseUnheld(world: GuardWorld, request: GuardRequest): Refusal {
  const { epoch, key, keyspace } = request;
  const remembered = world.epochs.highWater(keyspace, keySpan(key));
  const departed = findDeparted(world, request);
  const newest = Math.max(remembered, departed?.epoch ?? 0);
  // What the view is complete up to can't have been granted to us without our seeing it.
  const isOfThePast = world.groups.every(({ keeper }) => (keeper.asOf ?? 0) >= epoch);
  const isKnown = epoch <= newest || (newest === 0 && isOfThePast);
  const told = isKnown ? undefined : world.askDirectory(request);
  const currentEpoch = Math.max(newest, told?.epoch ?? 0);
  const metadata = { keyspace, epoch: String(epoch), currentEpoch: String(currentEpoch) };
  const present = told ?? departed;
  const descriptors = present === undefined ? [] : [present];
  if (epoch < currentEpoch) {
    const message = `stale epoch ${epoch}, current is ${currentEpoch}; refresh the key's range`;
    return localRefusal("STALE_EPOCH", message, { metadata, descriptors });
  }
  if (told !== undefined && told.epoch < epoch) return neverGranted(request, metadata);
  const isOurs = told?.owner?.nodeId === world.nodeId;
  if (!isKnown && (told === undefined || isOurs)) {
    return behind("this node is behind the key's epoch; try it again", metadata);
  }
  if (present?.owner !== undefined && epoch <= present.epoch) {
    const message = `${present.owner.nodeId} owns the key's range now; ask there`;
    return localRefusal("NOT_OWNER", message, { metadata, descriptors });
  }
  if (newest === 0 && told === undefined) {
    const message = "this node has never owned the key; ask the directory";
    return localRefusal("NOT_OWNER", message, { metadata });
  }
  const message = "this node no longer holds the key's range; back off, ask the directory";
  return localRefusal("LOST_AUTHORITY", message, { metadata });
}

/** The newest that the watch has shown of where the key's range went. */
function findDeparted(world: GuardWorld, { key, keyspace }: GuardRequest): Descriptor | undefined {
  let departed: Descriptor | undefined;
  for (const { keeper } of world.groups) {
    const descriptor = keeper.findDeparted(keyspace, key)?.descriptor;
    if (descriptor !== undefined && descriptor.epoch > (departed?.epoch ?? 0)) {
      departed = descriptor;
    }
  }
  return departed;
}

function wrongNode({ nodeId }: GuardWorld, meant: string): Refusal {
  const message = `this is storage node ${nodeId}, not ${meant}; refresh that node's address`;
  return localRefusal("WRONG_NODE", message, { metadata: { nodeId, meant } });
}

function neverGranted(
  { epoch }: GuardRequest,
  metadata: Readonly<Record<string, string>>,
): Refusal {
  const message = `the directory never granted epoch ${epoch} of the key; look the key up again`;
  return localRefusal("INVALID", message, { metadata, field: "epoch" });
}

/** Cut off from the directory a node would say so for ever: by the cause clients know to leave. */
function behind(message: string, facts: Readonly<Record<string, string>>): Refusal {
  const metadata = { ...facts, cause: "behind" };
  return localRefusal("TRANSIENT", message, { metadata, retryAfterMs: BEHIND_RETRY_MS });
}

function metadataOf(hold: Hold, request: GuardRequest): Readonly<Record<string, string>> {
  const { rangeId } = hold.record.descriptor;
  return { rangeId, epoch: String(request.epoch), currentEpoch: String(hold.epoch) };
}

function rangeOf(hold: Hold): string {
  return `range ${hold.record.descriptor.rangeId}`;
}

/** The span of one key: the next key is the same with a zero byte more. */
function keySpan(key: Bytes): Span {
  return { startKey: key, endKey: concatBytes(key, Uint8Array.of(0)) };
}
