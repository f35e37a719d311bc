/**
 * What the client of a storage node does next when a call to it has failed: one action for each
 * reason (proto/cadastre/v1/errors.proto), decided from what was said and from the mapping that was
 * used, never from the text.
 *
 * A request keeps its operation id through all of it: the first attempt may have been carried out.
 */

import type { Revision } from "../../common/base/brands.ts";
import type { Bytes } from "../../common/base/bytes.ts";
import { spanContains } from "../../common/base/span.ts";
import type { Descriptor, Refusal } from "../../common/wire/api.ts";
import type { Reason } from "../../common/wire/errors.ts";

/** A call to a storage node that did not succeed. */
export interface Signal {
  /** The node's error or, if no response came, whether the request may have been applied. */
  readonly refusal: Refusal;
  /** False if no response came, or none with a reason from errors.proto. */
  readonly isAnswered: boolean;
}

/** The route that led to the node, and how long it has been failing. */
export interface UsedMapping {
  readonly key: Bytes;
  readonly descriptor: Descriptor;
  /** Time since the first failure under this descriptor, in ms. */
  readonly failingMs: number;
  /** The keyspace's lease duration, in ms. */
  readonly leaseDurationMs: number;
}

/** What a client does after a signal. */
export type NextStep =
  /** Retry the same node under the same epoch, without a lookup. */
  | { readonly kind: "sameNode"; readonly afterMs: number | undefined }
  /** Try the owner that the node named, under that descriptor. This is only the node's hint. */
  | { readonly kind: "follow"; readonly descriptor: Descriptor }
  /** Look the route up again, once for all waiting requests, and follow the result. */
  | { readonly kind: "refresh" }
  /** The same after a backoff, because the cluster may not have a better route yet. */
  | { readonly kind: "refreshLater"; readonly afterMs: number | undefined }
  /** No retry can succeed. */
  | { readonly kind: "giveUp" };

/** The contract's table. What is not in it a storage node never says of a request for data. */
const ACTIONS: Partial<Record<Reason, NextStep["kind"]>> = {
  NOT_OWNER: "follow",
  STALE_EPOCH: "refresh",
  TRANSIENT: "sameNode",
  OVERLOADED: "sameNode",
  LOST_AUTHORITY: "refreshLater",
  UNCERTAIN: "sameNode",
  UNTRUSTED: "refreshLater",
  WRONG_NODE: "refresh",
  WRONG_GROUP: "refresh",
  UNOWNED: "refreshLater",
};

/** Decides what the client does after a failed call. Defined for every reason and every route. */
export function nextStep({ refusal, isAnswered }: Signal, used: UsedMapping): NextStep {
  const { reason, retryAfterMs: afterMs } = refusal;
  const action = ACTIONS[reason] ?? "giveUp";
  // A silent owner may be slow, or dead: the directory is asked when its lease may be running out.
  const patienceMs = isAnswered ? used.leaseDurationMs : used.leaseDurationMs / 3;
  const isPatient = used.failingMs < patienceMs;
  switch (action) {
    case "sameNode": {
      const mayAsk = !isAnswered || isBehind(refusal, used);
      return { kind: mayAsk && !isPatient ? "refreshLater" : "sameNode", afterMs };
    }
    case "follow":
      return followed(refusal, used, isPatient);
    case "refreshLater":
      return { kind: action, afterMs };
    case "refresh": {
      const isOldNews = reason === "STALE_EPOCH" && tellsNothingNew(refusal, used);
      return isOldNews ? behind(isPatient) : { kind: action };
    }
    case "giveUp":
      return { kind: action };
  }
}

/** A redirect that is not newer than what the client knows comes from a node that is behind. */
function followed({ descriptors }: Refusal, used: UsedMapping, isPatient: boolean): NextStep {
  const hint = descriptors.find((one) => isOfKey(one, used));
  if (hint === undefined) return { kind: "refresh" };
  if (hint.owner !== undefined && isNewer(hint, used.descriptor)) {
    return { kind: "follow", descriptor: hint };
  }
  if (isNewer(hint, used.descriptor)) return { kind: "refresh" };
  // A node that names itself is not waiting for a grant: it has restarted, and the descriptor is
  // that of its earlier incarnation. Only the directory can tell who owns the range now.
  const namesItself = hint.owner?.nodeId === used.descriptor.owner?.nodeId;
  return behind(isPatient && !namesItself);
}

function behind(isPatient: boolean): NextStep {
  return { kind: isPatient ? "sameNode" : "refreshLater", afterMs: undefined };
}

function tellsNothingNew(refusal: Refusal, used: UsedMapping): boolean {
  if (Number(refusal.metadata["currentEpoch"]) > used.descriptor.epoch) return false;
  const told = refusal.descriptors.find((one) => isOfKey(one, used));
  return told !== undefined && !isNewer(told, used.descriptor);
}

/** The revision that a refresh must reflect to tell what the node knows; 0: it names no newer. */
export function floorOf({ descriptors, metadata }: Refusal, used: UsedMapping): Revision {
  const epoch = Number(metadata["currentEpoch"]);
  const told = descriptors.find((one) => isOfKey(one, used));
  const floor = Math.max(Number.isSafeInteger(epoch) ? epoch : 0, told?.descriptorRevision ?? 0);
  return (floor > used.descriptor.descriptorRevision ? floor : 0) as Revision;
}

function isOfKey({ keyspace, span }: Descriptor, { descriptor, key }: UsedMapping): boolean {
  return keyspace === descriptor.keyspace && spanContains(span, key);
}

/** The node waits to hear from the directory, or knows an older epoch than it was asked under. */
function isBehind({ metadata }: Refusal, { descriptor }: UsedMapping): boolean {
  return metadata["cause"] === "behind" || Number(metadata["currentEpoch"]) < descriptor.epoch;
}

/** Compares two descriptors of one key: by epoch, then by descriptor revision (law 4). */
export function isNewer(a: Descriptor, b: Descriptor): boolean {
  if (a.epoch !== b.epoch) return a.epoch > b.epoch;
  return a.descriptorRevision > b.descriptorRevision;
}
