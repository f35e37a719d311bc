/**
 * The owner's part in `range check --data`: it compares each in-sync copy with its own data, page
 * by page, while the range is being written. A key that is written during its page's comparison may
 * differ for a moment, so it is left out. The write gives the copy the key's whole value anyway.
 */

import { type Bytes, bytesToHex } from "../../../common/base/bytes.ts";
import { DELAYS, Retry } from "../../client/retry.ts";
import type { LoggedChange } from "../range-mover.ts";
import { PAGE_BYTES, remainingKey } from "../store/reading.ts";
import type { OwnerContext } from "./context.ts";
import { differingEntries } from "./copies/differences.ts";
import type { Follower } from "./copies/follower.ts";
import type { ReplicatedRange } from "./replicated-range.ts";

const TRIES_MAX = 20;

/** undefined: the copy is equal, or has been removed. */
export async function checkCopy(
  context: OwnerContext,
  replicated: ReplicatedRange,
  follower: Follower,
): Promise<"dataDiffers" | "dataUnchecked" | undefined> {
  const { link } = follower;
  const retry = new Retry(DELAYS.urgent, context, context.stopped);
  for (let startKey: Bytes | undefined = replicated.span.startKey; startKey !== undefined;) {
    if (
      context.tail === undefined ||
      link.isLost ||
      replicated.hasEnded ||
      retry.failures === TRIES_MAX
    )
      return "dataUnchecked";
    if (follower.hasEnded) return undefined;
    const page: Page | undefined = await checkPage(context, replicated, follower, startKey).catch(
      () => undefined,
    );
    if (page?.isEqual === false) return "dataDiffers";
    if (page === undefined) await retry.wait();
    else {
      retry.reset();
      startKey = remainingKey(page.nextKey, replicated.span);
    }
  }
  return undefined;
}

interface Page {
  readonly isEqual: boolean;
  readonly nextKey: Bytes | undefined;
}

/** undefined: the copy was not live throughout. */
async function checkPage(
  { tail }: OwnerContext,
  replicated: ReplicatedRange,
  follower: Follower,
  startKey: Bytes,
): Promise<Page | undefined> {
  const session = follower.liveSession;
  if (tail === undefined || session === undefined) return undefined;
  const written = new Set<string>();
  const observe = (change: LoggedChange | undefined): void => {
    for (const { key } of change?.entries ?? []) written.add(bytesToHex(key));
  };
  replicated.observers.add(observe);
  try {
    if (!(await follower.reach(replicated.wroteAt))) return undefined;
    const rest = { namespace: replicated.range.namespace, span: { ...replicated.span, startKey } };
    const own = await tail.store.snapshot(rest, PAGE_BYTES / 4);
    const { entries, nextKey } = await differingEntries(session, rest, own);
    await tail.pull();
    if (follower.liveSession !== session) return undefined;
    return { isEqual: entries.every(({ key }) => written.has(bytesToHex(key))), nextKey };
  } finally {
    replicated.observers.delete(observe);
  }
}
