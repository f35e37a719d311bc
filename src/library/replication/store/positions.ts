/**
 * Logs the position of a node's store with the cluster (law 57), so that the node's next process
 * notices an older image. After a clean stop, that process also takes over what this one knew of
 * its copies, and needs no other member to vouch for them (law 38).
 */

import { generationOf, type Incarnation, type Revision } from "../../../common/base/brands.ts";
import { type Bytes, utf8ToBytes } from "../../../common/base/bytes.ts";
import {
  byteString,
  decode,
  encode,
  list,
  struct,
  text,
  uint,
} from "../../../common/base/codec.ts";
import type { StorePosition } from "../../../common/wire/api.ts";
import { limited, sleep } from "../../client/wait.ts";
import type { StoreSteps } from "../../fence/lineage/store-steps.ts";
import { isComplete } from "../holdings/holding.ts";
import { ignoreRefusal, type MoverContext } from "../ports.ts";
import { IDENTITY_NAMESPACE } from "./identity.ts";
import type { OpenStore } from "./open-store.ts";
import { entryOf } from "./reading.ts";
import type { Tail } from "./tail.ts";

const LOOK_MS = 1_000;
const RETRY_MS = 5_000;
/** For the writes and the commit of a clean stop. Without them the next process only waits more. */
const STOP_MS = 1_000;
const STOP_KEY = utf8ToBytes("stop");

/** What a process leaves in its store when it stops cleanly. */
interface Stop {
  readonly incarnation: number;
  readonly position: number;
  readonly copies: readonly VerifiedCopy[];
}

interface VerifiedCopy {
  readonly namespace: string;
  readonly startKey: Bytes;
  readonly epoch: number;
  readonly verifiedAt: number;
}

const STOP = struct<Stop>({
  incarnation: uint,
  position: uint,
  copies: list(struct({ namespace: text, startKey: byteString, epoch: uint, verifiedAt: uint })),
});

interface Parts extends Pick<MoverContext, "client" | "holdings" | "owner" | "stopped" | "timers"> {
  readonly tail: Tail;
  readonly steps: StoreSteps;
  /** A store that is not accepted logs nothing, or the node's own would look old on its return. */
  readonly isOwn: () => boolean;
}

export class PositionLog {
  readonly #with: Parts;
  /** The latest durable position, and how many writes the store had taken before it. */
  #marked: { readonly position: number; readonly writeCount: number };
  #isLogged = true;
  #generation = 0;

  constructor(parts: Parts) {
    this.#with = parts;
    this.#marked = { position: parts.steps.logged?.position ?? 0, writeCount: this.#writeCount };
  }

  /** Runs until the node stops. An idle node writes nothing, and makes no call. */
  async run(): Promise<void> {
    const { client, isOwn, owner, stopped, timers } = this.#with;
    for (let pauseMs = LOOK_MS; !stopped.aborted;) {
      await sleep(timers, pauseMs, stopped);
      pauseMs = LOOK_MS;
      if (!isOwn() || !this.#hasNews) continue;
      pauseMs = RETRY_MS;
      this.#isLogged = false;
      if (!(await this.#mark(stopped))) continue;
      const request = { owner, position: this.#marked.position, isFinal: false };
      const answer = await client.moves
        .logStorePosition(request, { signal: stopped })
        .catch(ignoreRefusal);
      this.#isLogged = answer?.isLogged === true;
      pauseMs = answer?.pauseMs ?? RETRY_MS;
    }
  }

  /**
   * A new generation has no positions, and its first grant may be long in coming. So it counts as a
   * write, and even an idle node logs a position in it.
   */
  noteGeneration(generation: number): void {
    this.#generation = Math.max(this.#generation, generation);
  }

  /** The node has stopped serving and receiving. Never rejects. */
  async stop(): Promise<void> {
    const { client, holdings, isOwn, owner, tail, timers } = this.#with;
    if (!isOwn()) return;
    const ended = new AbortController();
    const log = async (): Promise<void> => {
      await tail.pull();
      const copies = holdings.all().flatMap((one) => {
        const { epoch, namespace, span, verifiedAt } = one;
        if (!isComplete(one) || verifiedAt === undefined) return [];
        return { namespace, startKey: span.startKey, epoch, verifiedAt };
      });
      if ((copies.length === 0 && !this.#hasNews) || !(await this.#mark(ended.signal))) return;
      const { position } = this.#marked;
      const value = encode(STOP, { incarnation: owner.incarnation, position, copies });
      ended.signal.throwIfAborted();
      await tail.store.apply([
        { namespace: IDENTITY_NAMESPACE, entries: [{ key: STOP_KEY, value }] },
      ]);
      await client.moves.logStorePosition(
        { owner, position, isFinal: true },
        { signal: ended.signal },
      );
    };
    await limited(
      log().catch(() => {}),
      timers,
      STOP_MS,
    );
    ended.abort();
  }

  get #hasNews(): boolean {
    return !this.#isLogged || this.#marked.writeCount !== this.#writeCount;
  }

  get #writeCount(): number {
    return this.#with.holdings.writeCount + this.#with.tail.writeCount + this.#generation;
  }

  /** Raises the position if there were writes since the last time. False: the store has failed. */
  async #mark(ended: AbortSignal): Promise<boolean> {
    const writeCount = this.#writeCount;
    if (writeCount === this.#marked.writeCount) return true;
    const position = await this.#with.steps.advance(ended);
    if (position !== undefined) this.#marked = { position, writeCount };
    return position !== undefined;
  }
}

/**
 * Reads what the last process left in the store, if the cluster has logged that as its clean stop.
 * Call the result once this process has registered, before it is granted anything.
 */
export async function readCleanStop(
  { holdings, identity, tail }: OpenStore,
  logged: StorePosition | undefined,
): Promise<(incarnation: Incarnation, predecessor: Incarnation | undefined) => void> {
  const isClean = tail !== undefined && logged?.isFinal === true && identity.kind === "own";
  const { value } = isClean ? await entryOf(tail.store, IDENTITY_NAMESPACE, STOP_KEY) : {};
  const read = value && decode(STOP, new Uint8Array(value));
  const stop = read?.ok === true ? read.value : undefined;
  return (incarnation, predecessor) => {
    if (stop === undefined || stop.position !== logged?.position) return;
    if (stop.incarnation !== logged.incarnation || stop.incarnation !== predecessor) return;
    const [then, now] = [predecessor, incarnation].map((one) =>
      generationOf(one as number as Revision),
    );
    for (const { epoch, namespace, startKey, verifiedAt } of then === now ? stop.copies : []) {
      const holding = holdings.at(namespace, startKey);
      if (holding?.epoch === epoch && isComplete(holding)) holding.verifiedAt = verifiedAt;
    }
  };
}
