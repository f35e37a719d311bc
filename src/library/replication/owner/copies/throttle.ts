/**
 * The limits on one copy while it is being built: an operator's rate, the few bytes that the copy
 * of an empty range may take, or the share of their time that its two nodes give it.
 */

import { TokenBucket } from "../../../../common/base/time/token-bucket.ts";
import type { GetCopyAnswer } from "../../../../common/wire/api.ts";
import { exchange, expectReply } from "../../exchange.ts";
import { type CopyNeed, SHARE_UNITS } from "../../messages.ts";
import { PAGE_BYTES } from "../../store/reading.ts";
import type { OwnerContext, Report } from "../context.ts";
import type { Feed, Progress } from "./feed.ts";
import type { FollowedRange } from "./followed-range.ts";
import type { Link } from "../link.ts";

/** Next to live requests, a copy sends pages that take little time to store. */
const SMALL_PAGE_BYTES = 128 * 1024;
const SHARED_LINK_MS = 1_000;
/** Room for the first writes to a range that was reported as empty. */
const EMPTY_BYTES_MAX = 64 * 1024;
/** So small a step costs little more than a live write, and earns no rest. */
const FREE_BYTES = 16 * 1024;
const ASK_EVERY_MS = 500;
/** Far below the time after which the shard aborts a move that makes no progress. */
const REST_MS_MAX = 2_000;
/** Shorter rests add up, because a timer cannot keep them. */
const REST_MS_MIN = 5;
const YIELDING_CAUSES: ReadonlySet<string> = new Set(["balance", "drain", "rules", "repair"]);

export const OUTGROWN: Report = {
  event: "withdrawn",
  why: "the range is no longer empty, so its copy waits for its turn",
};

/** Whether a range that was reported as empty has turned out to need an ordinary move. */
export function isOutgrown({ changedBytes, copiedBytes }: Progress): boolean {
  return copiedBytes + changedBytes > EMPTY_BYTES_MAX;
}

type Copied = Pick<FollowedRange<unknown>, "descriptor" | "members">;

interface PacedStep {
  readonly isLevel: boolean;
  /** How long the next step has to wait. */
  readonly waitMs: number;
}

export class Throttle {
  readonly #with: OwnerContext;
  readonly #of: Copied;
  readonly #link: Link;
  readonly #progress: Progress;
  #cause = "";
  #rate: TokenBucket | undefined;
  #stepBytes = PAGE_BYTES;
  #mayYield = true;
  #hasRested = false;
  #theirShare = 1;
  #askedAtMs: number | undefined;
  #owedMs = 0;

  constructor(context: OwnerContext, range: Copied, link: Link, progress: Progress) {
    this.#with = context;
    this.#of = range;
    this.#link = link;
    this.#progress = progress;
  }

  /** A session begins. Without `copy` it has no limit, because requests wait for it. */
  begin(copy: GetCopyAnswer | undefined): void {
    const perSecond = copy?.maxBytesPerSecond || Number.MAX_SAFE_INTEGER;
    const isOfEmpty = copy?.isOfEmptyRange === true;
    const burst = Math.min(isOfEmpty ? EMPTY_BYTES_MAX : PAGE_BYTES, Math.ceil(perSecond / 10));
    this.#rate = new TokenBucket({ perSecond, burst, nowMs: this.#with.clock.nowMs() });
    this.#cause = isOfEmpty ? "" : (copy?.moveCause ?? "");
    this.#stepBytes = burst;
  }

  async step(feed: Feed): Promise<PacedStep> {
    const { clock } = this.#with;
    const [startMs, logBytes, before] = [
      clock.nowMs(),
      this.#stepBytes,
      this.#progress.copiedBytes,
    ];
    const competes = feed.isCopying && YIELDING_CAUSES.has(this.#cause);
    if (!competes) this.#leave();
    const share = competes ? this.#join() : 1;
    const isShared = Math.min(share, this.#theirShare) < 1 || this.#link.quietMs < SHARED_LINK_MS;
    const pieceBytes = isShared ? Math.min(logBytes, SMALL_PAGE_BYTES) : logBytes;
    const { bytes, isLevel } = await feed.step(logBytes, pieceBytes);
    const nowMs = clock.nowMs();
    const owes = competes && this.#progress.copiedBytes - before > FREE_BYTES && this.#mayRest;
    const restMs = owes ? this.#restMs(nowMs - startMs, Math.min(share, this.#theirShare)) : 0;
    return { isLevel, waitMs: Math.max(restMs, this.#rate?.take(bytes, nowMs) ?? 0) };
  }

  /** The copy cannot converge. Returns whether it has rested, and may yet do so at full speed. */
  stopYielding(): boolean {
    const hadRested = this.#hasRested;
    if (hadRested) [this.#mayYield, this.#hasRested] = [false, false];
    return hadRested;
  }

  /** Not while the range refuses writes, nor while the copy has to gain on the log. */
  get #mayRest(): boolean {
    const { appliedBytes, changedBytes } = this.#progress;
    return this.#mayYield && !this.#of.members.refusesWrites && changedBytes <= appliedBytes;
  }

  #restMs(tookMs: number, share: number): number {
    this.#owedMs += tookMs * (1 / share - 1);
    if (this.#owedMs < REST_MS_MIN) return 0;
    const restMs = Math.min(Math.round(this.#owedMs), REST_MS_MAX);
    [this.#owedMs, this.#hasRested] = [0, true];
    return restMs;
  }

  /** Tells both nodes that the copy competes for their time, and returns this node's share. */
  #join(): number {
    const { clock, pace, replicas: wanted } = this.#with;
    const { keyspace, rangeId, replicas } = this.#of.descriptor;
    // A range has one move at a time, so a repair may be waiting for this one.
    const isShort = replicas.filter(({ inSync }) => inSync).length < wanted(keyspace);
    const need = isShort || this.#cause === "repair" ? "repair" : "other";
    if (clock.nowMs() - (this.#askedAtMs ?? -Infinity) >= ASK_EVERY_MS) {
      this.#askedAtMs = clock.nowMs();
      void this.#ask(need);
    }
    return pace.shareOf(rangeId, need);
  }

  #leave(): void {
    if (this.#askedAtMs === undefined) return;
    this.#askedAtMs = undefined;
    this.#with.pace.shareOf(this.#of.descriptor.rangeId, "none");
    void this.#ask("none");
  }

  async #ask(need: CopyNeed): Promise<void> {
    const { copyTimeoutMs, owner } = this.#with;
    const { address = "", nodeId } = this.#link;
    const { rangeId } = this.#of.descriptor;
    const request = { kind: "share", ownerId: owner.nodeId, rangeId, need } as const;
    this.#theirShare = await exchange(this.#with, { nodeId, address }, request, copyTimeoutMs)
      .then((reply) => Math.max(1, expectReply("share", reply).units) / SHARE_UNITS)
      .catch(() => this.#theirShare);
  }
}
