/**
 * The streams of single shards behind one merged watch. At most one frame of each is read ahead,
 * and they are taken in order of arrival, so that no shard starves.
 */

import { defined } from "../../../../common/base/assert.ts";
import type { GroupId } from "../../../../common/base/brands.ts";
import type { Result } from "../../../../common/base/result.ts";
import type { Refusal, WatchFrame } from "../../../../common/wire/api.ts";

export type Frame = Result<WatchFrame, Refusal>;

interface Stream {
  readonly frames: AsyncIterator<Frame>;
  ahead: Promise<IteratorResult<Frame>> | undefined;
}

export class ShardStreams {
  readonly #streams = new Map<GroupId, Stream>();
  readonly #arrived = new Set<GroupId>();
  #wake: () => void = () => {};

  get size(): number {
    return this.#streams.size;
  }

  has(group: GroupId): boolean {
    return this.#streams.has(group);
  }

  add(group: GroupId, frames: AsyncIterable<Frame>): void {
    this.end(group);
    this.#streams.set(group, { frames: frames[Symbol.asyncIterator](), ahead: undefined });
  }

  end(group: GroupId): void {
    void this.#streams.get(group)?.frames.return?.();
    this.#streams.delete(group);
    this.#arrived.delete(group);
    this.#wake();
  }

  endAll(): void {
    for (const group of this.#streams.keys()) this.end(group);
  }

  /** The shard to read next; undefined: no stream is left. */
  async ready(): Promise<GroupId | undefined> {
    if (this.size <= 1) return this.#streams.keys().next().value;
    for (const [group, stream] of this.#streams) {
      if (stream.ahead !== undefined) continue;
      const ahead = stream.frames.next();
      stream.ahead = ahead;
      // A rejection is thrown where the frame is read.
      const arrive = (): void => {
        if (this.#streams.get(group)?.ahead === ahead) this.#arrived.add(group);
        this.#wake();
      };
      ahead.then(arrive, arrive);
    }
    while (this.size > 0 && this.#arrived.size === 0) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    return this.#arrived.values().next().value;
  }

  read(group: GroupId): Promise<IteratorResult<Frame>> {
    const stream = defined(this.#streams.get(group), "only open streams are read");
    const next = stream.ahead ?? stream.frames.next();
    stream.ahead = undefined;
    this.#arrived.delete(group);
    return next;
  }
}
