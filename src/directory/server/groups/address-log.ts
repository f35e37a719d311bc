/**
 * Where storage nodes are reached, for all watches of a feed: the latest word on each node, in the
 * order in which they came. A stream keeps one sequence number, and a change costs it one entry.
 */

import { numberMap } from "../../../common/base/collections/ordered-map.ts";
import { thinOut } from "../../../common/base/collections/thin-out.ts";
import type { NodeAddresses, Owner, WatchFrame } from "../../../common/wire/api.ts";

/** With the most and the longest addresses, about as many bytes as a frame has of ranges. */
export const FRAME_NODES_MAX = 256;

interface Attached {
  readonly after: number;
  readonly upTo: number;
  readonly frames: readonly WatchFrame[];
}

export class AddressLog {
  readonly #hasSession: (nodeId: string) => boolean;
  readonly #bySequence = numberMap<number, NodeAddresses>();
  readonly #byNode = new Map<string, { readonly sequence: number; readonly told: NodeAddresses }>();
  /** Watches that shared a frame, and lack the same, go on sharing it and its bytes (law 22). */
  readonly #attached = new WeakMap<WatchFrame, Attached>();
  #sequence = 0;

  constructor(hasSession: (nodeId: string) => boolean = () => true) {
    this.#hasSession = hasSession;
  }

  /** Of the last entry; 0: there is none. Means nothing in another process. */
  get sequence(): number {
    return this.#sequence;
  }

  get(nodeId: string): NodeAddresses | undefined {
    return this.#byNode.get(nodeId)?.told;
  }

  /** Without effect unless it is of a later revision than what is known of the node. */
  put(told: NodeAddresses): void {
    const known = this.#byNode.get(told.owner.nodeId);
    if (known !== undefined) {
      if (known.told.revision >= told.revision) return;
      this.#bySequence.delete(known.sequence);
    } else {
      // A new session tells its addresses again.
      const ended = thinOut(this.#byNode, (nodeId) => !this.#hasSession(nodeId));
      for (const { sequence } of ended) this.#bySequence.delete(sequence);
    }
    const sequence = ++this.#sequence;
    this.#byNode.set(told.owner.nodeId, { sequence, told });
    this.#bySequence.set(sequence, told);
  }

  get size(): number {
    return this.#byNode.size;
  }

  /** For a router, which knows no sessions. */
  drop(hasLeft: (owner: Owner) => boolean): void {
    for (const [nodeId, { sequence, told }] of this.#byNode) {
      if (!hasLeft(told.owner)) continue;
      this.#byNode.delete(nodeId);
      this.#bySequence.delete(sequence);
    }
  }

  /** A frame that has a token, with the entries after a sequence; then those that did not fit. */
  attach(frame: WatchFrame, after: number): readonly WatchFrame[] {
    const upTo = this.#sequence;
    const known = this.#attached.get(frame);
    if (known?.after === after && known.upTo === upTo) return known.frames;
    const news: NodeAddresses[] = [];
    for (const [, told] of this.#bySequence.entriesFrom(after, "exclusive")) {
      if (this.#hasSession(told.owner.nodeId)) news.push(told);
    }
    if (news.length === 0) return [frame];
    const frames = framesOf(frame, news);
    this.#attached.set(frame, { after, upTo, frames });
    return frames;
  }
}

function framesOf(first: WatchFrame, news: readonly NodeAddresses[]): readonly WatchFrame[] {
  const { header, resumeToken } = first;
  const frames: WatchFrame[] = [];
  for (let at = 0; at < news.length; at += FRAME_NODES_MAX) {
    const end = at + FRAME_NODES_MAX;
    const frame: WatchFrame = at === 0 ? first : { kind: "progress", header, resumeToken };
    const addresses = news.slice(at, end);
    frames.push({ ...frame, addresses, ...(end < news.length && { moreAddresses: true }) });
  }
  return frames;
}
