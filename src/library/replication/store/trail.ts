/**
 * Trails: the keys that a copy's latest writes have touched, in memory. After a failover, two
 * copies usually differ by the few writes that were in flight. The trail of the one that is ahead
 * names their keys, so that nobody has to read the whole range to find them.
 */

import type { Bytes } from "../../../common/base/bytes.ts";
import { spanContains } from "../../../common/base/span.ts";
import type { Change, DataRange, RangeMover, ReceiptName } from "../range-mover.ts";
import { isAhead, isSameLog, isSameState, type Version } from "../holdings/version.ts";
import { PAGE_BYTES } from "./reading.ts";
import type { Touched, Written } from "./written.ts";

/** The heap that a step, a key or a receipt's name takes beside its bytes, roughly. */
const ITEM_BYTES = 200;
/** With more keys than this, reading them one by one is no better than comparing pages. */
const KEYS_MAX = 10_000;
/** Without a limit, the nodes that have left would shrink the shares of the others to nothing. */
const WRITERS_MAX = 1_024;

/** A stretch of an owner's log without a write to some range. */
export type Quiet = Pick<Version, "from" | "to">;

/** The last step of a trail, which leads from one version to the next along an owner's log. */
export interface Trail {
  readonly before: Version | undefined;
  readonly after: Version;
  /** A number: the writes are in this node's own log, after that position. undefined: forgotten. */
  touched: Touched | number | undefined;
  /** With a number: this part of the log need not be read, so it may have been truncated. */
  readonly quiet?: Quiet | undefined;
  /** With a number: what stands in for the log where that has been truncated. */
  readonly written?: Written | undefined;
  previous: Trail | undefined;
}

interface Queue {
  readonly steps: Trail[];
  bytes: number;
}

/**
 * Bounds the trails. Each writer has its own share, so that live owners do not evict a dead one.
 */
export class Trails {
  /** The writer that has been silent for longest comes first. */
  readonly #byWriter = new Map<string, Queue>();
  readonly #maxBytes: number;

  constructor(maxBytes: number) {
    this.#maxBytes = maxBytes;
  }

  keep(step: Trail): Trail {
    const { nodeId } = step.after;
    const queue = this.#byWriter.get(nodeId) ?? { steps: [], bytes: 0 };
    const isNew = !this.#byWriter.delete(nodeId);
    this.#byWriter.set(nodeId, queue);
    // A writer that has left never trims its own queue.
    if (isNew) for (const [id, other] of this.#byWriter) this.#trim(id, other);
    else this.#trim(nodeId, queue);
    queue.steps.push(step);
    queue.bytes += heapBytes(step);
    return step;
  }

  #trim(nodeId: string, queue: Queue): void {
    const isSurplus = this.#byWriter.size > WRITERS_MAX;
    if (!isSurplus && queue.bytes <= this.#maxBytes / this.#byWriter.size) return;
    if (isSurplus) this.#byWriter.delete(nodeId);
    for (const old of queue.steps.splice(0, Math.ceil(queue.steps.length / (isSurplus ? 1 : 2)))) {
      old.touched = old.previous = undefined;
    }
    queue.bytes = queue.steps.reduce((sum, one) => sum + heapBytes(one), 0);
  }
}

export function touchedBy(changes: readonly Change[]): Touched {
  const keys: Bytes[] = [];
  const receipts: ReceiptName[] = [];
  for (const { entries, receipt } of changes) {
    for (const { key } of entries) keys.push(key);
    if (receipt !== undefined) receipts.push({ id: receipt.id, key: receipt.key });
  }
  return { keys, receipts };
}

/**
 * At least what the writes after `since` have touched in the range. The trail must end ahead of
 * `since`. undefined: it does not lead back there.
 */
export async function touchedSince(
  store: RangeMover,
  { namespace, span }: DataRange,
  trail: Trail | undefined,
  since: Version,
): Promise<Touched | undefined> {
  const keys: Bytes[] = [];
  const receipts: ReceiptName[] = [];
  const add = (touched: Touched): void => {
    for (const key of touched.keys) if (spanContains(span, key)) keys.push(key);
    for (const name of touched.receipts) if (spanContains(span, name.key)) receipts.push(name);
  };
  for (let step = trail; step?.touched !== undefined; step = step.previous) {
    const { after, before, quiet, touched, written } = step;
    if (isAhead(since, after)) return undefined;
    let isReached = isSameLog(after, since);
    if (typeof touched === "number") {
      for (let at = isReached ? since.to : touched; at < after.from;) {
        if (quiet !== undefined && quiet.from <= at) at = Math.max(at, quiet.to);
        const page = await store.changes({ namespace, span }, at, PAGE_BYTES);
        const found = page.isTruncated ? written?.after(at) : touchedBy(page.changes);
        if (found === undefined) return undefined;
        add(found);
        at = page.backlogBytes > 0 && !page.isTruncated ? page.position : Infinity;
      }
    } else {
      add(touched);
      isReached &&= before !== undefined && !isAhead(before, since);
    }
    if (keys.length > KEYS_MAX) return undefined;
    if (isReached || isSameState(before, since)) return { keys, receipts };
  }
  return undefined;
}

function heapBytes({ touched }: Trail): number {
  if (typeof touched !== "object") return ITEM_BYTES;
  const ofKeys = touched.keys.reduce((sum, key) => sum + ITEM_BYTES + key.length, ITEM_BYTES);
  return touched.receipts.reduce((sum, { key }) => sum + ITEM_BYTES + key.length, ofKeys);
}
