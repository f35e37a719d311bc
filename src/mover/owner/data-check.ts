/**
 * The owner's part in `range check --data`: it compares each in-sync copy with its own data, page
 * by page, while the range is being written. A key that is written during its page's comparison may
 * differ for a moment, so it is left out. The write gives the copy the key's whole value anyway.
 */

import { type Bytes, bytesToHex } from "../../base/bytes.ts";
import { sleep } from "../../client/wait.ts";
import { RETRY_MS } from "../ports.ts";
import type { LoggedChange } from "../range-mover.ts";
import { PAGE_BYTES, remainingKey } from "../store/reading.ts";
import type { OwnerContext } from "./context.ts";
import { differingEntries } from "./differences.ts";
import type { Follower } from "./follower.ts";
import type { Tenure } from "./tenure.ts";

const TRIES_MAX = 20;

/** undefined: the copy is equal, or has been removed. */
export async function checkCopy(
  context: OwnerContext,
  tenure: Tenure,
  follower: Follower,
): Promise<"dataDiffers" | "dataUnchecked" | undefined> {
  const { link } = follower;
  let failures = 0;
  for (let startKey: Bytes | undefined = tenure.span.startKey; startKey !== undefined;) {
    if (
      context.tail === undefined ||
      link.isOld ||
      link.isLost ||
      tenure.hasEnded ||
      failures === TRIES_MAX
    )
      return "dataUnchecked";
    if (follower.hasEnded) return undefined;
    const page: Page | undefined = await checkPage(context, tenure, follower, startKey).catch(
      () => undefined,
    );
    if (page?.isEqual === false) return "dataDiffers";
    failures = page === undefined ? failures + 1 : 0;
    if (page === undefined) await sleep(context.timers, RETRY_MS, context.stopped);
    else startKey = remainingKey(page.nextKey, tenure.span);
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
  tenure: Tenure,
  follower: Follower,
  startKey: Bytes,
): Promise<Page | undefined> {
  const session = follower.liveSession;
  if (tail === undefined || session === undefined) return undefined;
  const written = new Set<string>();
  const observe = (change: LoggedChange | undefined): void => {
    for (const { key } of change?.entries ?? []) written.add(bytesToHex(key));
  };
  tenure.observers.add(observe);
  try {
    if (!(await follower.reach(tenure.wroteAt))) return undefined;
    const rest = { namespace: tenure.range.namespace, span: { ...tenure.span, startKey } };
    const own = await tail.store.snapshot(rest, PAGE_BYTES / 4);
    const { entries, nextKey } = await differingEntries(session, rest, own);
    await tail.pull();
    if (follower.liveSession !== session) return undefined;
    return { isEqual: entries.every(({ key }) => written.has(bytesToHex(key))), nextKey };
  } finally {
    tenure.observers.delete(observe);
  }
}
