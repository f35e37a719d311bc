/**
 * A watch without a keyspace in a cluster of several shards: one ordinary stream per shard, merged.
 * Each frame belongs to one shard, and its token holds the position in every shard.
 */

import { generationOf, type GroupId, type Revision } from "../../base/brands.ts";
import type { Bytes } from "../../base/bytes.ts";
import { failed, ok, type Result } from "../../base/result.ts";
import { defined } from "../../base/assert.ts";
import { decodeToken, encodeToken, type WatchToken } from "../../fanout/tokens.ts";
import type * as api from "../../wire/api.ts";
import type { DirectoryService, StreamContext } from "../../wire/api-services.ts";
import { badToken, oldLibrary } from "./endings.ts";

type Frame = Result<api.WatchFrame, api.Refusal>;
type Watch = DirectoryService["watch"];
type Stream = AsyncIterator<Frame>;

/** In a token: the watcher has no snapshot of this shard yet. */
const NOT_STARTED = 0 as Revision;

export function coversAllShards({ group, keyspace }: api.WatchRequest): boolean {
  return keyspace === undefined && group === undefined;
}

/** `watchOne` serves one shard. `shardsInUse` may grow from one shard to several. */
export function acrossShards(watchOne: Watch, shardsInUse: () => readonly GroupId[]): Watch {
  return (request, context) => {
    const shards = shardsInUse();
    if (!coversAllShards(request) || shards.length <= 1) return watchOne(request, context);
    return new MergedWatch(watchOne, shards, request, context);
  };
}

/** Returning the iterator ends all streams at once, also while it waits. */
class MergedWatch implements AsyncIterableIterator<Frame> {
  readonly #positions = new Map<GroupId, Revision>();
  readonly #streams = new Map<GroupId, Stream>();
  /** At most one frame per shard is read ahead. In order of arrival, so that no shard starves. */
  readonly #arrived = new Map<GroupId, Promise<IteratorResult<Frame>>>();
  readonly #frames: AsyncGenerator<Frame, undefined>;
  #wake: () => void = () => {};
  #isClosed = false;

  constructor(
    watchOne: Watch,
    shards: readonly GroupId[],
    request: api.WatchRequest,
    context: StreamContext,
  ) {
    this.#frames = this.#run(shards, request, (one) =>
      watchOne(one, context)[Symbol.asyncIterator](),
    );
  }

  next(): Promise<IteratorResult<Frame>> {
    return this.#frames.next();
  }

  return(): Promise<IteratorResult<Frame>> {
    this.#close();
    return this.#frames.return(undefined);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async *#run(
    shards: readonly GroupId[],
    request: api.WatchRequest,
    open: (request: api.WatchRequest) => Stream,
  ): AsyncGenerator<Frame, undefined> {
    const token = request.severalShards ? tokenOf(request, shards) : failed(oldLibrary());
    if (!token.ok) {
      yield token;
      return;
    }
    try {
      for (const group of shards) {
        const known = token.value?.positions.find((position) => position.group === group);
        const revision = known?.revision ?? NOT_STARTED;
        const resumeToken = token.value && shardToken(token.value, group, revision);
        this.#positions.set(group, revision);
        this.#streams.set(group, open({ ...request, group, resumeToken }));
        this.#readAhead(group);
      }
      yield* this.#merge();
    } finally {
      this.#close();
    }
  }

  async *#merge(): AsyncGenerator<Frame, undefined> {
    // The parts of a snapshot, a revision or a list of addresses must follow each other directly.
    let unfinished: GroupId | undefined;
    while (!this.#isClosed) {
      const group = unfinished ?? this.#arrived.keys().next().value;
      const arrived = group === undefined ? undefined : this.#arrived.get(group);
      if (group === undefined || arrived === undefined) {
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
        continue;
      }
      this.#arrived.delete(group);
      const next = await arrived;
      if (next.done === true) return;
      if (!next.value.ok) {
        yield next.value;
        return;
      }
      const frame = next.value.value;
      unfinished = frame.resumeToken === undefined || frame.moreAddresses ? group : undefined;
      yield ok(this.#withWholeToken(frame));
      this.#readAhead(group);
    }
  }

  #readAhead(group: GroupId): void {
    const next = defined(this.#streams.get(group), "every shard has a stream").next();
    // A rejection is thrown where the frame is awaited.
    const arrive = (): void => {
      this.#arrived.set(group, next);
      this.#wake();
    };
    next.then(arrive, arrive);
  }

  #withWholeToken(frame: api.WatchFrame): api.WatchFrame {
    if (frame.resumeToken === undefined) return frame;
    const own = decodeToken(frame.resumeToken);
    const token = defined(own.ok ? own.value : undefined, "a shard's stream makes valid tokens");
    for (const { group, revision } of token.positions) this.#positions.set(group, revision);
    const positions = [...this.#positions].map(([group, revision]) => ({ group, revision }));
    return { ...frame, resumeToken: encodeToken({ ...token, positions }) };
  }

  #close(): void {
    this.#isClosed = true;
    for (const stream of this.#streams.values()) void stream.return?.();
    this.#wake();
  }
}

/** The stream of each shard checks the token's cluster, generation and filter. */
function tokenOf(
  { resumeToken }: api.WatchRequest,
  shards: readonly GroupId[],
): Result<WatchToken | undefined, api.Refusal> {
  if (resumeToken === undefined) return ok(undefined);
  const token = decodeToken(resumeToken);
  if (!token.ok) return failed(badToken(token.error));
  const unknown = token.value.positions.find(({ group }) => !shards.includes(group));
  if (unknown === undefined) return token;
  return failed(badToken(`it names group ${unknown.group}, which is not a shard of this cluster`));
}

function shardToken(token: WatchToken, group: GroupId, revision: Revision): Bytes | undefined {
  if (revision === NOT_STARTED) return undefined;
  const generation = generationOf(revision);
  return encodeToken({ ...token, generation, positions: [{ group, revision }] });
}
