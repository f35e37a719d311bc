/**
 * The connections to a service, opened at a pace that its listen backlog can take. Linux ignores a
 * connection attempt while the backlog is full, and TCP repeats it a second later. Attempts that
 * are repeated together can all seem to succeed, and those without room are then reset or left
 * hanging, after their requests were written. So we end an ignored attempt before TCP repeats it,
 * and try again one at a time. Only on loopback does a short wait show that it was ignored.
 */

import type { MonotonicMs } from "../../../common/base/brands.ts";
import { TokenBucket } from "../../../common/base/time/token-bucket.ts";
import { connectTcp, Pool } from "../../http-client/pool.ts";
import type { Dial } from "../../http-client/types.ts";

const IGNORED_MS = 20;
/** A host name does not count, because resolving it and trying its addresses may take any time. */
const LOOPBACK = /^(127(\.\d+){3}|::1)$/;
/** A closed connection holds its port for a minute, so these take at most half of Linux's ports. */
const NEW_CONNECTIONS = { perSecond: 200, burst: 2_000, nowMs: 0 as MonotonicMs };

export class ServicePool extends Pool {
  /** The dials that wait for room in the backlog, oldest first. The first one is being tried. */
  readonly #waiting = new Set<Dial>();
  readonly #allowance = new TokenBucket(NEW_CONNECTIONS);

  override dial(dial: Dial): void {
    if (process.platform === "linux" && LOOPBACK.test(dial.endpoint.host)) void this.#dial(dial);
    else super.dial(dial);
  }

  /** A service is near and speaks no TLS, so a connection costs little (decision 0102). */
  protected override affordsNewConnection(nowMs: number): boolean {
    return this.#allowance.tryTake(nowMs as MonotonicMs);
  }

  async #dial(dial: Dial): Promise<void> {
    if (this.#waiting.size === 0 && (await attempt(dial))) return;
    if (this.#waiting.add(dial).size > 1) return;
    for (const next of this.#waiting) {
      let isDone = false;
      while (!isDone) isDone = next.isAbandoned() || (await attempt(next));
      this.#waiting.delete(next);
    }
  }
}

/** Resolves to false if the attempt was ignored. Otherwise the dial has its outcome. */
function attempt({ endpoint, onError, onSocket }: Dial): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connectTcp(endpoint);
    const giveUp = (): void => {
      if (!socket.connecting || socket.destroyed) return;
      socket.destroy();
      resolve(false);
    };
    // After a pause of this process, the timer runs before the news of the connection is read.
    const timer = setTimeout(() => setImmediate(giveUp), IGNORED_MS);
    const onDone = (error?: Error): void => {
      clearTimeout(timer);
      socket.off("error", onDone);
      if (error === undefined) onSocket(socket);
      else onError(error);
      resolve(true);
    };
    socket.once("connect", onDone).on("error", onDone);
  });
}
