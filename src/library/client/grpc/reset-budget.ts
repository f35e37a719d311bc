/**
 * Limits the HTTP/2 stream resets that one channel sends. Cancelling a gRPC call resets its stream,
 * and a Node server closes the whole connection after a burst of 1,000 resets (refilled at 33 a
 * second). grpc-js has no option to raise it, so the channel stays below it:
 *
 *   - a watch gets a stream of its own only if the reset that will end it is paid in advance, and
 *     otherwise joins a shared stream, where cancelling is a message;
 *   - a call or shared stream that cannot pay for a reset is left to end without one.
 */

import type { MonotonicMs } from "../../../common/base/brands.ts";
import { TokenBucket } from "../../../common/base/time/token-bucket.ts";

const RATE = { burst: 500, perSecond: 25 };
/** These can all end during one burst, so the two together stay below 1,000. */
const PREPAID_MAX = 256;

export class ResetBudget {
  readonly #bucket = new TokenBucket({ ...RATE, nowMs: nowMs() });

  /** Whether one stream may be reset now; if so, that is counted. */
  spend(): boolean {
    if (this.#bucket.take(1, nowMs()) === 0) return true;
    this.#bucket.take(-1, nowMs());
    return false;
  }

  /** Whether a watch may have a stream of its own beside so many others; if so, that is counted. */
  prepay(openStreams: number): boolean {
    return openStreams < PREPAID_MAX && this.spend();
  }
}

function nowMs(): MonotonicMs {
  return performance.now() as MonotonicMs;
}
