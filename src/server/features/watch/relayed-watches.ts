/**
 * Watches of a shard that another server holds. The holder runs the ordinary stream, and this
 * server pulls one frame at a time, so a slow client still costs a cursor and no queue. A pull is
 * never repeated: if it fails, the watch ends and the client resumes with its token.
 */

import { type GroupId, ROOT_GROUP, type ServerId } from "../../../base/brands.ts";
import type { Bytes } from "../../../base/bytes.ts";
import { bool, brandedUint, byteString, struct, text } from "../../../base/codec.ts";
import { failed, ok, type Result } from "../../../base/result.ts";
import { type ClusterGroups, mayBeElsewhere } from "../../groups/cluster-groups.ts";
import { lacksReplica } from "../../calls/refusals.ts";
import {
  type Answered,
  asOwn,
  callHolder,
  type HolderMethods,
  internalMethod,
} from "../../peers/holder-calls.ts";
import { draining } from "./endings.ts";
import type { Refusal, WatchFrame, WatchRequest } from "../../../wire/api.ts";
import type { DirectoryService, StreamContext } from "../../../wire/api-services.ts";
import { METHODS } from "../../../wire/methods.ts";
import { refusal } from "../../../wire/refusal.ts";

/** Above what the start of a watch, or its next progress frame, may take. */
const PULL = { timeoutMs: 6_000 } as const;
const IDLE_MS = 60_000;
/** That one server runs for others. */
const RELAYED_WATCHES_MAX = 50_000;

type Watch = DirectoryService["watch"];
type Frame = Result<WatchFrame, Refusal>;

interface Pulled {
  readonly server: ServerId;
  readonly id: string;
  readonly frame: Bytes;
}

interface Hosted {
  readonly frames: AsyncIterator<Frame>;
  cancelTimer?: () => void;
}

const ROW = METHODS.directory.watch;
const pulled = struct<Pulled>({ server: brandedUint<ServerId>(), id: text, frame: byteString });
const OPEN = internalMethod(
  "OpenWatch",
  struct<{ request: Bytes; peer: string }>({ request: byteString, peer: text }),
  pulled,
);
const NEXT = internalMethod("PullWatch", text, pulled);
const CLOSE = internalMethod("CloseWatch", text, bool);
const GONE = refusal("TRANSIENT", "the relayed watch has ended; resume with the last token", {
  retryAfterMs: 0,
});

/** Serves the watches that other servers relay. `bootId` differs from process to process. */
export function hostWatches(
  { self, timers }: ClusterGroups,
  local: Watch,
  methods: HolderMethods,
  bootId: number,
): void {
  const hosted = new Map<string, Hosted>();
  let openedCount = 0;
  const close = (id: string): boolean => {
    hosted.get(id)?.cancelTimer?.();
    void hosted.get(id)?.frames.return?.();
    return hosted.delete(id);
  };
  const pull = async (id: string): Answered<Pulled> => {
    const watch = hosted.get(id);
    if (watch === undefined) return failed(GONE);
    watch.cancelTimer?.();
    watch.cancelTimer = timers.after(IDLE_MS, () => close(id));
    const next = await watch.frames.next();
    const frame = next.done === true ? failed(GONE) : next.value;
    if (frame.ok) return ok({ server: self, id, frame: ROW.encodeAnswer(frame.value) });
    close(id);
    return frame;
  };
  methods.serve(OPEN, async ({ peer, request }) => {
    const decoded = ROW.decodeRequest(request);
    if (!decoded.ok) return decoded;
    if (hosted.size >= RELAYED_WATCHES_MAX) {
      return failed(
        refusal(
          "OVERLOADED",
          `server ${self} runs ${RELAYED_WATCHES_MAX} watches for others; try another server`,
        ),
      );
    }
    const id = `${bootId}-${openedCount++}`;
    hosted.set(id, { frames: local(decoded.value, { peer })[Symbol.asyncIterator]() });
    return await pull(id);
  });
  methods.serve(NEXT, pull);
  methods.serve(CLOSE, (id) => Promise.resolve(ok(close(id))));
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
  #hosted: Omit<Pulled, "frame"> | undefined;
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
    const { context, groups, open } = this.#options;
    this.#state = "ended";
    this.#lastError ??= error;
    open.delete(this);
    context.signal?.removeEventListener("abort", this.#onAbort);
    this.#interrupt?.();
    if (this.#hosted === undefined) return;
    const { id, server } = this.#hosted;
    this.#hosted = undefined;
    void callHolder(groups, { group: this.#group, server, method: CLOSE, request: id }, PULL);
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

  async #pull(): Promise<WatchFrame | undefined> {
    const { context, groups, request } = this.#options;
    const to = { group: this.#group, server: this.#hosted?.server };
    const answer = await (this.#hosted === undefined
      ? callHolder(
          groups,
          {
            ...to,
            method: OPEN,
            request: { request: ROW.encodeRequest(request), peer: context.peer ?? "" },
          },
          PULL,
        )
      : callHolder(groups, { ...to, method: NEXT, request: this.#hosted.id }, PULL));
    if (answer.ok) this.#hosted = { server: answer.value.server, id: answer.value.id };
    const frame = answer.ok ? ROW.decodeAnswer(answer.value.frame) : answer;
    const isEnded = this.#state === "ended";
    if (frame.ok && !isEnded) return asOwn(groups.self, frame.value);
    this.end(frame.ok || isEnded ? undefined : frame.error);
    return undefined;
  }
}
