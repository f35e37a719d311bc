/**
 * Watches of a shard that another server holds. The holder runs the ordinary stream, and this
 * server pulls one frame at a time, so a slow client still costs a cursor and no queue. A pull is
 * never repeated: if it fails, the watch ends and the client resumes with its token.
 */

import type { GroupId, ServerId } from "../../../../common/base/brands.ts";
import { bool, brandedUint, byteString, struct, text } from "../../../../common/base/codec.ts";
import { failed, ok } from "../../../../common/base/result.ts";
import { asOwn } from "../../calls/routing.ts";
import { type ClusterGroups, mayBeElsewhere } from "../../groups/cluster-groups.ts";
import {
  AT_CURSOR,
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
import { type Drain, News } from "./news.ts";
import type { Frame } from "./shard-streams.ts";
import { draining } from "./endings.ts";
import type { Refusal } from "../../../../common/wire/api.ts";
import type { DirectoryService } from "../../../../common/wire/api-services.ts";
import { METHODS } from "../../../../common/wire/methods.ts";
import { refusal } from "../../../../common/wire/refusal.ts";

/** This is more than the start of a watch, or its next progress frame, may take. */
const PULL = { timeoutMs: 6_000 };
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
  pageTimeoutMs: PULL.timeoutMs,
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

/** Returns a watch that is relayed if `local` finds no replica for it. */
export function relayWatches(groups: ClusterGroups, local: Watch, drain: Drain): Watch {
  return (request, context) => {
    if (!mayBeElsewhere(groups)) return local(request, context);
    let frames = local(request, context)[Symbol.asyncIterator]();
    let readCount = 0;
    const news = new News(groups.timers, drain, context.signal);
    const begin = async (): Promise<IteratorResult<Frame>> => {
      const first = await frames.next();
      if (first.done || first.value.ok || !lacksReplica(first.value.error)) return first;
      const group = Number(first.value.error.metadata["group"]) as GroupId;
      // A pull that gets no frame in time fails, so a relayed watch needs ordinary progress.
      const relayed = { ...request, sparseProgress: undefined };
      const sent = { request: ROW.encodeRequest(relayed), peer: context.peer ?? "" };
      const opening = openRemoteCursor(groups, WATCH, { group, request: sent }, PULL);
      return (frames = pulledFrames(opening, news)).next();
    };
    const close = async (): Promise<IteratorResult<Frame>> => {
      news.close();
      return (await frames.return?.()) ?? { done: true, value: undefined };
    };
    const next = (): ReturnType<typeof begin> => (readCount++ === 0 ? begin() : frames.next());
    return { [Symbol.asyncIterator]: () => ({ next, return: close }) };
  };

  /** A pull may wait for seconds. The end of the caller or of this server does not wait for it. */
  async function* pulledFrames(
    opening: Answered<RemoteCursor<Pulled>>,
    news: News,
  ): AsyncGenerator<Frame> {
    let ending: Refusal | undefined;
    news.listen();
    try {
      while (ending === undefined && !news.isClosed) {
        const pull = opening.then((cursor) => (cursor.ok ? cursor.value.next() : cursor));
        const page = (!drain.hasBegun && (await news.race(pull))) || failed(draining());
        const frame = page.ok ? ROW.decodeAnswer(page.value.bytes) : page;
        if (news.isClosed) return;
        if (frame.ok) yield ok(asOwn(groups.self, frame.value));
        else ending = frame.error;
      }
    } finally {
      news.close();
      void opening.then((cursor) => cursor.ok && cursor.value.close());
    }
    if (ending !== undefined) yield failed(ending);
  }
}
