/**
 * Watches of a shard that another server holds. The holder runs the ordinary stream, and this
 * server pulls one frame at a time, so a slow client still costs a cursor and no queue. A pull is
 * never repeated: if it fails, the watch ends and the client resumes with its token.
 */

import { type GroupId, ROOT_GROUP, type ServerId } from "../../../base/brands.ts";
import { bool, brandedUint, byteString, struct, text } from "../../../base/codec.ts";
import { failed, ok } from "../../../base/result.ts";
import { asOwn } from "../../calls/routing.ts";
import { type ClusterGroups, mayBeElsewhere } from "../../groups/cluster-groups.ts";
import {
  AT_CURSOR,
  type CursorPage,
  type CursorPosition,
  type CursorRules,
  type Cursors,
  type FirstPage,
  openRemoteCursor,
  type PageSource,
  type RemoteCursor,
} from "../../peers/cursors.ts";
import { lacksReplica } from "../../peers/failover.ts";
import { type Answered, binaryCodecs, peerMethod } from "../../peers/methods.ts";
import type { Frame } from "./shard-streams.ts";
import { draining } from "./endings.ts";
import type { Refusal, WatchFrame, WatchRequest } from "../../../wire/api.ts";
import type { DirectoryService, StreamContext } from "../../../wire/api-services.ts";
import { METHODS } from "../../../wire/methods.ts";
import { refusal } from "../../../wire/refusal.ts";

/** This is more than the start of a watch, or its next progress frame, may take. */
const PULL_MS = 6_000;
const IDLE_MS = 60_000;
/** The most watches that this server runs for servers without a replica of the shard. */
const RELAYED_WATCHES_MAX = 50_000;
const GONE = refusal("TRANSIENT", "the relayed watch has ended; resume with the last token", {
  retryAfterMs: 0,
});

type Watch = DirectoryService["watch"];
type Holder = ClusterGroups & {
  readonly watches: { readonly local: Watch; readonly hosted: Cursors };
};
type Pulled = Omit<FirstPage, "isLast">;

const ROW = METHODS.directory.watch;
const pulled = struct<Pulled>({ server: brandedUint<ServerId>(), id: text, bytes: byteString });
const WATCH = {
  open: peerMethod({
    name: "OpenWatch",
    framing: "held",
    target: "holder",
    retry: "hedge",
    codecs: binaryCodecs(struct({ request: byteString, peer: text }), pulled),
    serve: async ({ self, watches }: Holder, { peer, request }) => {
      const decoded = ROW.decodeRequest(request);
      if (!decoded.ok) return decoded;
      const frames = watches.local(decoded.value, { peer })[Symbol.asyncIterator]();
      const next: PageSource["next"] = async () => {
        const read = await frames.next();
        const frame = read.done === true ? failed(GONE) : read.value;
        return frame.ok ? ok({ bytes: ROW.encodeAnswer(frame.value) }) : frame;
      };
      const page = await watches.hosted.open({ next, close: () => void frames.return?.() }, {});
      return page.ok ? ok({ ...page.value, server: self }) : page;
    },
  }),
  read: peerMethod<CursorPosition, Pulled>({
    name: "PullWatch",
    ...AT_CURSOR,
    codecs: binaryCodecs(struct({ id: text }), pulled),
    serve: async ({ self, watches }: Holder, position) => {
      const page = await watches.hosted.read(position);
      return page.ok ? ok({ ...page.value, server: self }) : page;
    },
  }),
  close: peerMethod({
    name: "CloseWatch",
    ...AT_CURSOR,
    codecs: binaryCodecs(text, bool),
    serve: ({ watches }: Holder, id) => ok(watches.hosted.close(id)),
  }),
  pageTimeoutMs: PULL_MS,
};

/** `bootId` differs from process to process, so that no id names a cursor of an earlier one. */
export function hostedWatchRules(self: ServerId, bootId: number): CursorRules {
  let openedCount = 0;
  const message = `server ${self} runs ${RELAYED_WATCHES_MAX} watches for others; try another`;
  return {
    freshId: () => `${bootId}-${openedCount++}`,
    openMax: RELAYED_WATCHES_MAX,
    idleMs: IDLE_MS,
    errors: { full: refusal("OVERLOADED", message), gone: GONE },
  };
}

/** A watch that is relayed if `local` finds no replica for it. */
export function relayWatches(groups: ClusterGroups, local: Watch, drain: AbortSignal): Watch {
  const open = new Set<RelayedWatch>();
  drain.addEventListener("abort", () => open.forEach((watch) => watch.end(draining())), {
    once: true,
  });
  return (request, context) => {
    const own = local(request, context);
    if (!mayBeElsewhere(groups) || drain.aborted) return own;
    return new RelayedWatch({ groups, request, context, open, own: own[Symbol.asyncIterator]() });
  };
}

interface RelayOptions {
  readonly groups: ClusterGroups;
  readonly request: WatchRequest;
  readonly context: StreamContext;
  readonly own: AsyncIterator<Frame>;
  readonly open: Set<RelayedWatch>;
}

class RelayedWatch implements AsyncIterableIterator<Frame> {
  readonly #options: RelayOptions;
  #state: "new" | "local" | "relayed" | "ended" = "new";
  #group = ROOT_GROUP;
  #cursor: RemoteCursor<Pulled> | undefined;
  #lastError: Refusal | undefined;
  #interrupt: (() => void) | undefined;
  readonly #onAbort = (): void => this.end();

  constructor(options: RelayOptions) {
    this.#options = options;
  }

  next(): Promise<IteratorResult<Frame>> {
    if (this.#state === "local") return this.#options.own.next();
    return this.#state === "new" ? this.#begin() : this.#relay();
  }

  async return(): Promise<IteratorResult<Frame>> {
    this.end();
    await this.#options.own.return?.();
    return { done: true, value: undefined };
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  /** Also while a pull waits. The error is the last frame. */
  end(error?: Refusal): void {
    const { context, open } = this.#options;
    this.#state = "ended";
    this.#lastError ??= error;
    open.delete(this);
    context.signal?.removeEventListener("abort", this.#onAbort);
    this.#interrupt?.();
    this.#cursor?.close();
    this.#cursor = undefined;
  }

  async #begin(): Promise<IteratorResult<Frame>> {
    const { context, open, own } = this.#options;
    this.#state = "local";
    const first = await own.next();
    if (first.done === true || first.value.ok || !lacksReplica(first.value.error)) return first;
    this.#group = Number(first.value.error.metadata["group"]) as GroupId;
    if (this.#state !== "local" || context.signal?.aborted === true) return first;
    this.#state = "relayed";
    open.add(this);
    context.signal?.addEventListener("abort", this.#onAbort);
    return await this.#relay();
  }

  async #relay(): Promise<IteratorResult<Frame>> {
    const frame = await new Promise<WatchFrame | undefined>((resolve, reject) => {
      this.#interrupt = () => resolve(undefined);
      if (this.#state === "ended") resolve(undefined);
      else this.#pull().then(resolve, reject);
    });
    if (frame !== undefined) return { value: ok(frame) };
    const error = this.#lastError;
    this.#lastError = undefined;
    return error === undefined ? { done: true, value: undefined } : { value: failed(error) };
  }

  async #open(): Answered<CursorPage> {
    const { context, groups, request } = this.#options;
    const sent = { request: ROW.encodeRequest(request), peer: context.peer ?? "" };
    const call = { group: this.#group, request: sent };
    const opened = await openRemoteCursor(groups, WATCH, call, { timeoutMs: PULL_MS });
    return opened.ok ? (this.#cursor = opened.value).next() : opened;
  }

  async #pull(): Promise<WatchFrame | undefined> {
    const { groups } = this.#options;
    const page = await (this.#cursor?.next() ?? this.#open());
    const frame = page.ok ? ROW.decodeAnswer(page.value.bytes) : page;
    const isEnded = this.#state === "ended";
    if (frame.ok && !isEnded) return asOwn(groups.self, frame.value);
    this.end(frame.ok || isEnded ? undefined : frame.error);
    return undefined;
  }
}
