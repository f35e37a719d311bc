/**
 * Answering wishes for other bounds in one group (decision 0018): the process is asked, and the
 * answer is the split or merge itself, made under our own authority, or a refusal. A wish that is
 * over meanwhile, or whose range is not served here, is not answered.
 */

import { type Bytes, bytesEqual } from "../../../common/base/bytes.ts";
import type { Revision } from "../../../common/base/brands.ts";
import { asCoordinationError } from "../../client/errors.ts";
import { expectedOf } from "../../client/expected-range.ts";
import { DELAYS, Retry, type Round } from "../../client/retry.ts";
import { keyspacesByName } from "../../client/shards/keyspace-list.ts";
import { partedTenant } from "../../../common/keys/composite/tenants.ts";
import { Waker } from "../../client/wait.ts";
import type { BoundsWish, Descriptor } from "../../../common/wire/api.ts";
import { REFUSAL_CHARS_MAX } from "../../../common/wire/limits.ts";
import type { GroupContext } from "./group-context.ts";
import { type Hold, isServable } from "../leases/hold.ts";
import type { LeaseKeeper } from "../leases/lease.ts";
import { refusedEvent } from "../seat-events.ts";

const ANSWER_DEADLINE_MS = 5_000;

/** A pending request to split or merge a range that this node owns. */
export interface WishedBounds {
  readonly range: Descriptor;
  /**
   * Where to split the range. undefined: merge it with the next range, which this node also owns.
   */
  readonly splitKey: Bytes | undefined;
}

/**
 * The owner's decision. `agreed`: split at the requested key, or at another key inside the range.
 * `refused`: the reason, for the operator, in at most 256 characters.
 */
export type BoundsDecision =
  | { readonly kind: "agreed"; readonly splitKey?: Bytes | undefined }
  | { readonly kind: "refused"; readonly why: string };

/** Called once for each split or merge request. It may prepare the data before it answers. */
export type DecideBounds = (wished: WishedBounds) => BoundsDecision | Promise<BoundsDecision>;

export interface WishesContext extends GroupContext {
  /** undefined: every wish is agreed to. */
  readonly decideBounds: DecideBounds | undefined;
}

type Wished = Hold & { readonly record: { readonly wish: BoundsWish } };

/** The process is deciding on a wish, or has decided, or the directory has its answer. */
type Progress = "deciding" | BoundsDecision | "answered";

export class Wishes {
  readonly #with: WishesContext;
  readonly #keeper: LeaseKeeper;
  readonly #waker = new Waker();
  /** By the wish's revision, and kept as long as the wish stands. */
  readonly #progress = new Map<Revision, Progress>();

  constructor(context: WishesContext, keeper: LeaseKeeper) {
    this.#with = context;
    this.#keeper = keeper;
  }

  /** There may be a new wish, or one that can be answered now. */
  wake(): void {
    this.#waker.wake();
  }

  /** Runs until stopped. */
  run(): Promise<void> {
    const retry = new Retry(DELAYS.directory, this.#with, this.#with.stopped, this.#waker);
    return retry.whenWoken(() => {
      const open = this.#open();
      for (const wished of open) this.#ask(wished);
      for (const wished of open) {
        const progress = this.#progress.get(wished.record.wish.revision);
        if (typeof progress === "object") return this.#answer(wished, progress);
      }
      return "idle";
    });
  }

  /** Those that wait for an answer of ours. */
  #open(): readonly Wished[] {
    const nowMs = this.#with.clock.nowMs();
    const wished = this.#keeper.queued("wished").filter((hold): hold is Wished => {
      return hold.record.wish !== undefined;
    });
    const standing = new Set(wished.map(({ record }) => record.wish.revision));
    for (const revision of this.#progress.keys()) {
      if (!standing.has(revision)) this.#progress.delete(revision);
    }
    return wished.filter((hold) => {
      const { refusal, revision } = hold.record.wish;
      const isAnswered = this.#progress.get(revision) === "answered";
      return refusal === undefined && !isAnswered && isServable(hold, nowMs);
    });
  }

  /** Asks the process, once; it may take its time, and others need not wait for it. */
  #ask({ record }: Wished): void {
    const { revision, splitKey } = record.wish;
    if (this.#progress.has(revision)) return;
    this.#progress.set(revision, "deciding");
    const { decideBounds } = this.#with;
    const decide = async (): Promise<BoundsDecision> => {
      if (decideBounds === undefined) return { kind: "agreed" };
      return decideBounds({ range: record.descriptor, splitKey });
    };
    const note = (decision: BoundsDecision): void => {
      if (this.#progress.get(revision) === "deciding") this.#progress.set(revision, decision);
      this.wake();
    };
    decide().then(note, (error: unknown) => {
      note({ kind: "refused", why: `the owner failed to decide: ${String(error)}` });
    });
  }

  async #answer(wished: Wished, decision: BoundsDecision): Promise<Round> {
    const { emit, group, stopped } = this.#with;
    const { revision, splitKey } = wished.record.wish;
    try {
      if (decision.kind === "refused") await this.#refuse(wished, decision.why);
      else if (splitKey !== undefined) await this.#split(wished, splitKey, decision.splitKey);
      else await this.#merge(wished);
      this.#progress.set(revision, "answered");
      return "done";
    } catch (error) {
      const failure = asCoordinationError(error);
      // The process has named a key at which its range can't be split.
      if (failure.reason === "INVALID") {
        this.#progress.set(revision, { kind: "refused", why: failure.message });
      }
      if (!stopped.aborted) emit(refusedEvent("bounds", failure, group));
      // The view will show what has changed.
      return "failed";
    }
  }

  async #refuse({ epoch, record }: Wished, why: string): Promise<void> {
    const { client, group, owner, stopped } = this.#with;
    const { rangeId } = record.descriptor;
    const wish = { rangeId, epoch, wishRevision: record.wish.revision };
    const text = why === "" ? "the owner gave no reason" : why.slice(0, REFUSAL_CHARS_MAX);
    await client.ownership.refuseBounds(
      { owner, group, ...wish, why: text },
      { deadlineMs: ANSWER_DEADLINE_MS, signal: stopped },
    );
  }

  async #split(wished: Wished, asked: Bytes, splitKey = asked): Promise<void> {
    const { client, group, stopped } = this.#with;
    const { record } = wished;
    if (!bytesEqual(splitKey, asked)) {
      const { keyspace } = record.descriptor;
      const call = { deadlineMs: ANSWER_DEADLINE_MS, signal: stopped };
      const listed = await keyspacesByName(client, { ...call, names: [keyspace] });
      const settings = listed.get(keyspace) ?? {};
      // Only an operator asks for a key inside a tenant, and the owner may then choose another.
      if (partedTenant(settings, splitKey) && !partedTenant(settings, asked)) {
        return this.#refuse(wished, "decideBounds chose a key inside a tenant");
      }
    }
    await client.ownership.splitRange(
      { group, range: expectedOf(record.descriptor), splitKey, atOnce: true },
      { deadlineMs: ANSWER_DEADLINE_MS, signal: stopped, stayInGroup: true },
    );
  }

  /** One side's keys get a larger epoch, which is taken over as any other (law 6). */
  async #merge(left: Wished): Promise<void> {
    const { client, clock, group, stopped } = this.#with;
    const { keyspace, span } = left.record.descriptor;
    const right = span.endKey && this.#keeper.find(keyspace, span.endKey);
    if (right === undefined || !isServable(right, clock.nowMs())) {
      return this.#refuse(left, "the owner does not serve the next range");
    }
    const ranges = {
      left: expectedOf(left.record.descriptor),
      right: expectedOf(right.record.descriptor),
    };
    await client.ownership.mergeRanges(
      { group, ...ranges, atOnce: true },
      { deadlineMs: ANSWER_DEADLINE_MS, signal: stopped, stayInGroup: true },
    );
  }
}
