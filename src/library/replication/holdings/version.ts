/**
 * Versions: the data positions by which two complete copies of a span are compared (SPEC.md).
 */

import { type Codec, struct, text, uint } from "../../../common/base/codec.ts";
import { type Span, spansOverlap } from "../../../common/base/span.ts";

/**
 * A state of a span's data, named by the log of the owner that wrote it. That log has no change to
 * the span after `from` and up to `to`, so two states whose intervals meet are the same.
 */
export interface Version {
  readonly nodeId: string;
  readonly epoch: number;
  readonly from: number;
  readonly to: number;
}

/** The owner of `epoch` began with `base`, and could not prove that no newer copy exists. */
export interface Fork {
  readonly span: Span;
  readonly base: Version;
  readonly epoch: number;
}

/** The version of a span that is empty and was never written. */
export const UNWRITTEN: Version = { nodeId: "", epoch: 0, from: 0, to: 0 };

export const VERSION: Codec<Version> = struct<Version>({
  nodeId: text,
  epoch: uint,
  from: uint,
  to: uint,
});

export function isSameLog(a: Version | undefined, b: Pick<Version, "nodeId" | "epoch">): boolean {
  return a?.nodeId === b.nodeId && a.epoch === b.epoch;
}

export function isSameState(a: Version | undefined, b: Version | undefined): boolean {
  if (a === undefined || b === undefined || a.nodeId === "?") return false;
  return isSameLog(a, b) && a.from <= b.to && b.from <= a.to;
}

export function isAhead(a: Version, b: Version): boolean {
  return a.epoch > b.epoch || (a.epoch === b.epoch && a.from > b.to);
}

/** Whether a copy may have acknowledged writes that an owner with these forks never saw. */
export function wasPassedOver(span: Span, version: Version, forks: readonly Fork[]): boolean {
  return forks.some(
    (fork) =>
      spansOverlap(fork.span, span) && version.epoch < fork.epoch && isAhead(version, fork.base),
  );
}
