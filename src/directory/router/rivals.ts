/**
 * A relay's watch upstream, and at times a second one from the same token at the next server. The
 * first of them to bring a new revision stays and the other is ended, so a watch that is stuck is
 * left at once, and one that is merely slow is not interrupted (decision 0032).
 */

import type { GroupId } from "../../common/base/brands.ts";
import type { Bytes } from "../../common/base/bytes.ts";
import { CoordinationError } from "../../library/client/errors.ts";
import { type LinkedAbort, linkAborts } from "../../library/client/wait.ts";
import type { WatchFrame } from "../../common/wire/api.ts";
import type { Upstream } from "./upstream.ts";

export interface RivalsOptions extends Upstream {
  readonly group: GroupId;
  /** undefined: it begins with a snapshot. */
  readonly resumeToken?: Bytes | undefined;
  readonly silenceMs: number;
  /** Resolves when the frame can be taken, or the signal is aborted. */
  readonly prepare: (frame: WatchFrame, signal: AbortSignal) => Promise<void>;
  /** Answers whether it has brought a new revision. */
  readonly take: (frame: WatchFrame, heardAtMs: number) => boolean;
}

const INPUT = { everyRevision: true, withAddresses: true, promptProgress: true };

export class Rivals {
  readonly #options: RivalsOptions;
  /** Every revision that was taken since one of them began has come from that one. */
  #watches: readonly LinkedAbort[] = [];
  #resumeToken: Bytes | undefined;
  /** Revisions in a row that were late. */
  #late = 0;
  #fail: (error: unknown) => void = () => {};

  constructor(options: RivalsOptions) {
    this.#options = options;
    this.#resumeToken = options.resumeToken;
  }

  /** Until the signal; throws what the last watch does. */
  run(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#fail = reject;
      this.#begin();
      if (this.#options.signal.aborted) resolve();
      this.#options.signal.addEventListener("abort", () => resolve());
    });
  }

  /** A revision that is known to exist has come in time. */
  noteTimely(): void {
    this.#late = 0;
  }

  /**
   * It has not. The first, second, fourth... time in a row a second watch is begun, in the place of
   * one that has brought nothing either: each has longer, and a slow directory gets few.
   */
  noteLate(): void {
    if (!Number.isInteger(Math.log2(++this.#late))) return;
    this.#keepOnly(this.#watches[0]);
    // Once the one that was ended has had the client shun its server.
    this.#options.timers.after(0, () => this.#begin());
  }

  #begin(): void {
    const watch = linkAborts(this.#options.signal);
    this.#watches = [...this.#watches, watch];
    void this.#follow(watch)
      .catch((error: unknown) => {
        this.#watches = this.#watches.filter((other) => other !== watch);
        if (this.#watches.length === 0 || !(error instanceof CoordinationError)) this.#fail(error);
      })
      .finally(() => watch.release());
  }

  async #follow(watch: LinkedAbort): Promise<void> {
    const { client, clock, prepare, silenceMs, take } = this.#options;
    const { signal } = watch;
    const input = { ...INPUT, group: this.#options.group, resumeToken: this.#resumeToken };
    for await (const frame of client.watch(input, { signal, silenceMs })) {
      const heardAtMs = clock.nowMs();
      await prepare(frame, signal);
      if (signal.aborted) return;
      this.#resumeToken = frame.resumeToken;
      if (take(frame, heardAtMs)) this.#keepOnly(watch);
    }
  }

  #keepOnly(kept: LinkedAbort | undefined): void {
    for (const watch of this.#watches) if (watch !== kept) watch.abort();
    this.#watches = this.#watches.filter((watch) => watch === kept);
  }
}
