/**
 * A watch over all shards that its filter touches: one ordinary stream per shard, merged (law 21).
 * Each frame belongs to one shard, and its token holds the position in every shard. A split's new
 * shard enters with its parent's notice, so the changes of each key stay in order.
 *
 * The shards' snapshots are sent in a row as one snapshot, which replaces all that the watcher has.
 * So if one shard has to start over, all do.
 */

import { defined } from "../../../../common/base/assert.ts";
import type { GroupId, Revision } from "../../../../common/base/brands.ts";
import { type Bytes, bytesEqual } from "../../../../common/base/bytes.ts";
import { ok, failed, type Result } from "../../../../common/base/result.ts";
import { spansOverlap } from "../../../../common/base/span.ts";
import { decodeToken, encodeToken, type WatchToken } from "../../../fanout/tokens.ts";
import type * as api from "../../../../common/wire/api.ts";
import type { DirectoryService, StreamContext } from "../../../../common/wire/api-services.ts";
import { SHARDS_MAX } from "../../../../common/wire/limits.ts";
import { badToken, oneShardOnly } from "./endings.ts";
import { type Frame, ShardStreams } from "./shard-streams.ts";

type Watch = DirectoryService["watch"];
type SnapshotFrame = Extract<api.WatchFrame, { kind: "snapshot" }>;

export interface Shards {
  /** Serves the shard that the request names; without one, the first. */
  readonly watchOne: Watch;
  readonly shardsInUse: () => readonly GroupId[];
  /** By the root's map, which may be behind a split. */
  readonly spansOf: (keyspace: string) => Promise<Result<readonly api.SpanInShard[], api.Refusal>>;
}

/** A snapshot that is being sent. */
interface Round {
  /** The shards that are still to send theirs; the first is doing so. */
  waiting: readonly GroupId[];
  isFirst: boolean;
  readonly afterCompaction: boolean;
  /** They may only go with a token, so they wait for the snapshot's end. */
  readonly addresses: api.WatchFrame[];
}

/** Watches that stand at the same places go on sharing a frame, and so its bytes (law 22). */
const WITH_WHOLE_TOKEN = new WeakMap<api.WatchFrame, api.WatchFrame & { resumeToken: Bytes }>();

export function coversAllShards({ group, keyspace }: api.WatchRequest): boolean {
  return keyspace === undefined && group === undefined;
}

export function acrossShards(shards: Shards): Watch {
  return (request, context) => {
    // A shard's own stream refuses a watch without `severalShards` once the shard has split.
    const isDenied = coversAllShards(request) && shards.shardsInUse().length > 1;
    const isMerged = request.group === undefined && (request.severalShards === true || isDenied);
    return isMerged ? new MergedWatch(shards, request, context) : shards.watchOne(request, context);
  };
}

/** Returning the iterator ends all streams at once, also while it waits. */
class MergedWatch implements AsyncIterableIterator<Frame> {
  readonly #shards: Shards;
  readonly #request: api.WatchRequest;
  readonly #context: StreamContext;
  readonly #streams = new ShardStreams();
  readonly #positions = new Map<GroupId, Revision>();
  /** Shards that the token lacked, and that were asked for all of their history. */
  readonly #probed = new Set<GroupId>();
  readonly #frames = this.#run();
  /** Any token of this watch, for its cluster and filter. */
  #token: WatchToken | undefined;
  #round: Round | undefined;
  /** The parts of a revision or of a list of addresses must follow each other directly. */
  #unfinished: GroupId | undefined;
  #isClosed = false;

  constructor(shards: Shards, request: api.WatchRequest, context: StreamContext) {
    this.#shards = shards;
    this.#request = request;
    this.#context = context;
  }

  next(): Promise<IteratorResult<Frame>> {
    return this.#frames.next();
  }

  return(): Promise<IteratorResult<Frame>> {
    this.#isClosed = true;
    this.#streams.endAll();
    return this.#frames.return(undefined);
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  async *#run(): AsyncGenerator<Frame, undefined> {
    try {
      let end = await this.#begin();
      while (end === undefined) {
        const group = this.#unfinished ?? this.#round?.waiting[0] ?? (await this.#nextShard());
        if (group === undefined || this.#isClosed) return;
        const next = await this.#streams.read(group);
        if (next.done === true) return;
        if (!next.value.ok) {
          end = this.#endOf(group, next.value.error);
          continue;
        }
        const frame = next.value.value;
        if (frame.kind === "snapshot" && this.#round === undefined) {
          end = await this.#startSnapshot(true, this.#streams.size === 1 ? group : undefined);
          if (end !== undefined || this.#unfinished === undefined) continue;
        }
        for (const one of this.#take(frame)) yield ok(one);
      }
      yield failed(end);
    } finally {
      this.#streams.endAll();
    }
  }

  /** The stream of each shard checks the token's cluster, generation and filter. */
  async #begin(): Promise<api.Refusal | undefined> {
    const { resumeToken, severalShards } = this.#request;
    if (!severalShards) return oneShardOnly();
    if (resumeToken === undefined) return this.#startSnapshot(false);
    const token = decodeToken(resumeToken);
    if (!token.ok) return badToken(token.error);
    const { length } = token.value.positions;
    if (length === 0 || length > SHARDS_MAX) return badToken(`it names ${length} shards`);
    this.#token = token.value;
    for (const { group, revision } of token.value.positions) this.#enter(group, revision);
    return undefined;
  }

  /** `begun`: the watch's only shard, whose snapshot has started already. */
  async #startSnapshot(
    afterCompaction: boolean,
    begun?: GroupId,
  ): Promise<api.Refusal | undefined> {
    const { keyspace, span } = this.#request;
    let waiting = begun === undefined ? this.#shards.shardsInUse() : [begun];
    if (begun === undefined) {
      this.#streams.endAll();
      const spans = keyspace === undefined ? undefined : await this.#shards.spansOf(keyspace);
      if (spans?.ok === false) return spans.error;
      const touched = spans?.value.filter((one) => spansOverlap(one.span, span));
      waiting = touched?.map(({ group }) => group) ?? waiting;
      this.#open(defined(waiting[0], "some shard holds the watched span"), undefined);
    }
    this.#positions.clear();
    this.#probed.clear();
    this.#unfinished = begun;
    this.#round = { waiting, isFirst: true, afterCompaction, addresses: [] };
    return undefined;
  }

  /** A shard that came into use by the operator's opt-in has no parent to tell of it. */
  #nextShard(): Promise<GroupId | undefined> {
    for (const group of coversAllShards(this.#request) ? this.#shards.shardsInUse() : []) {
      if (this.#streams.has(group) || this.#probed.has(group)) continue;
      this.#probed.add(group);
      this.#open(group, 0 as Revision);
    }
    return this.#streams.ready();
  }

  /** undefined: the watch goes on without this stream. */
  #endOf(group: GroupId, error: api.Refusal): api.Refusal | undefined {
    const { reason } = error;
    if (this.#round !== undefined) return error;
    if (reason === "WRONG_GROUP" && this.#positions.has(group)) return badToken(error.message);
    // A probed shard has a parent after all. Or the keyspace is deleted, and other shards have yet
    // to retire their ranges.
    const goesOn = reason === "WRONG_GROUP" || (reason === "NOT_FOUND" && this.#streams.size > 1);
    this.#streams.end(group);
    return goesOn ? undefined : error;
  }

  #take(frame: api.WatchFrame): readonly api.WatchFrame[] {
    const { header, moreAddresses, resumeToken } = frame;
    this.#unfinished = resumeToken === undefined || moreAddresses ? header.group : undefined;
    if (resumeToken !== undefined) {
      this.#positions.set(header.group, header.revision);
      if (this.#round !== undefined) this.#token = ownToken(resumeToken);
    }
    if (this.#round !== undefined) return this.#takeInRound(this.#round, frame);
    for (const { group, revision } of frame.handedOn ?? []) {
      if (!this.#positions.has(group)) this.#enter(group, revision);
    }
    return [resumeToken === undefined ? frame : this.#withWholeToken(frame)];
  }

  #takeInRound(round: Round, frame: api.WatchFrame): readonly api.WatchFrame[] {
    const { addresses, handedOn = [], header, resumeToken } = frame;
    // The newest child has the lowest keys.
    const children = handedOn.map(({ group }) => group).toReversed();
    const others = [...children, ...round.waiting].filter((group) => !this.#positions.has(group));
    round.waiting = [...new Set(others)];
    const isAlone = round.waiting.length === 0 && this.#positions.size === 1;
    if (isAlone && frame.kind === "snapshot") {
      this.#round = undefined;
      return [asPart(round, frame)];
    }
    const told = frame.kind === "snapshot" ? [asPart(round, withoutEnd(frame))] : [];
    if (addresses) round.addresses.push({ kind: "progress", header, resumeToken, addresses });
    if (this.#unfinished !== undefined) return told;
    if (round.waiting[0] !== undefined) {
      this.#open(round.waiting[0], undefined);
      return told;
    }
    this.#round = undefined;
    const end = {
      kind: "snapshot",
      header,
      resumeToken,
      ranges: [],
      first: false,
      last: true,
    } as const;
    const closing = [{ ...end, afterCompaction: round.afterCompaction }, ...round.addresses].map(
      (one, at) =>
        this.#withWholeToken(at < round.addresses.length ? { ...one, moreAddresses: true } : one),
    );
    return [...told, ...closing];
  }

  #enter(group: GroupId, revision: Revision): void {
    this.#positions.set(group, revision);
    this.#open(group, revision);
  }

  #open(group: GroupId, revision: Revision | undefined): void {
    const resumeToken = revision === undefined ? undefined : this.#tokenOf([[group, revision]]);
    const request = { ...this.#request, group, resumeToken };
    this.#streams.add(group, this.#shards.watchOne(request, this.#context));
  }

  #withWholeToken(frame: api.WatchFrame): api.WatchFrame {
    if (this.#positions.size === 1) return frame;
    const resumeToken = this.#tokenOf([...this.#positions]);
    const known = WITH_WHOLE_TOKEN.get(frame);
    if (known !== undefined && bytesEqual(known.resumeToken, resumeToken)) return known;
    const whole = { ...frame, resumeToken };
    WITH_WHOLE_TOKEN.set(frame, whole);
    return whole;
  }

  #tokenOf(places: readonly (readonly [GroupId, Revision])[]): Bytes {
    const token = defined(this.#token, "a position comes with a token");
    const positions = places.map(([group, revision]) => ({ group, revision }));
    return encodeToken({ ...token, positions });
  }
}

function ownToken(bytes: Bytes): WatchToken {
  const token = decodeToken(bytes);
  return defined(token.ok ? token.value : undefined, "a shard's stream makes valid tokens");
}

function withoutEnd(frame: SnapshotFrame): SnapshotFrame {
  if (!frame.last) return frame;
  const { afterCompaction, first, header, kind, ranges } = frame;
  return { kind, header, ranges, first, afterCompaction, last: false, resumeToken: undefined };
}

/** The same object if it fits as it is, so that its bytes stay shared. */
function asPart(round: Round, frame: SnapshotFrame): SnapshotFrame {
  const { afterCompaction, isFirst: first } = round;
  round.isFirst = false;
  const fits = frame.first === first && frame.afterCompaction === afterCompaction;
  return fits ? frame : { ...frame, first, afterCompaction };
}
