/**
 * The revocation feed of an ordinary process. Its timers do not keep the process alive.
 */

import type { Client } from "../client.ts";
import { RevocationFeed, type RevocationFeedOptions } from "./revocation-feed.ts";
import { processClock } from "./process-time.ts";

export function openRevocationFeed(
  client: Client,
  onRefused: RevocationFeedOptions["onRefused"],
): RevocationFeed {
  const after = (delayMs: number, run: () => void): (() => void) => {
    const timer = setTimeout(run, delayMs).unref();
    return () => clearTimeout(timer);
  };
  const ask = client.cluster.getRevocations;
  return new RevocationFeed({ ask, clock: processClock, timers: { after }, onRefused });
}
