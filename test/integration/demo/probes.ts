/**
 * Reads and writes that go straight to one storage node, again and again, under the epoch that it
 * was granted last: the requests of clients that never hear of another owner.
 */

import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { WHOLE_SPAN } from "../../../src/common/base/span.ts";
import { type Claim, KeyValueStub } from "../../../src/cli/demo/wire.ts";
import type { Epoch } from "../../../src/library/fence/index.ts";
import type { NodeProcess } from "./node-process.ts";

/** Close enough to fall on both sides of a lease's end within 20 ms. */
const PROBE_INTERVAL_MS = 8;
const TIMEOUT_MS = 30_000;

export interface Heard {
  readonly nodeId: string;
  readonly what: "get" | "put";
  readonly epoch: number;
  /** The node can't have looked at it earlier: when it was sent, or when the node was thawed. */
  readonly earliestMs: number;
  readonly heardMs: number;
  /** undefined: it was done. */
  readonly refused: string | undefined;
}

export class Probes {
  readonly #heard: Heard[];
  readonly #node: NodeProcess;
  readonly #stub: KeyValueStub;
  readonly #keyspace: string;
  readonly #pending = new Set<Promise<Heard>>();
  #timer: NodeJS.Timeout | undefined;
  #sequence = 0;

  /** `heard` may be shared by the probes of several nodes. */
  constructor(node: NodeProcess, keyspace: string, heard: Heard[]) {
    this.#node = node;
    this.#keyspace = keyspace;
    this.#heard = heard;
    this.#stub = new KeyValueStub(node.address);
  }

  /** One request; resolves when it was answered. */
  send(what: "get" | "put", epoch: Epoch): Promise<Heard> {
    const sent = this.#send(what, epoch);
    this.#pending.add(sent);
    void sent.finally(() => this.#pending.delete(sent));
    return sent;
  }

  start(epoch: Epoch): void {
    clearInterval(this.#timer);
    let count = 0;
    this.#timer = setInterval(() => {
      void this.send(++count % 2 === 0 ? "get" : "put", epoch);
    }, PROBE_INTERVAL_MS);
  }

  /** Resolves when all that was sent has been answered. */
  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all(this.#pending);
  }

  close(): void {
    clearInterval(this.#timer);
    this.#stub.close();
  }

  async #send(what: "get" | "put", epoch: Epoch): Promise<Heard> {
    const { nodeId } = this.#node;
    // With its hops used up a request is not forwarded, so the answer is this node's own.
    const claim: Claim = { keyspace: this.#keyspace, nodeId, epoch, span: WHOLE_SPAN, hops: 9 };
    const key = utf8ToBytes("k");
    const sentMs = performance.now();
    const sequence = ++this.#sequence;
    // A client for each write: they overlap, and a client has one under way at a time.
    const operation = { clientId: `${nodeId}.${epoch}.${sequence}`, sequence: 1 };
    const answer =
      what === "get"
        ? await this.#stub.get(claim, key, TIMEOUT_MS)
        : await this.#stub.put(claim, { operation, key, value: utf8ToBytes("v") }, TIMEOUT_MS);
    // The keyspace is not local, so that only the lease keeps the old owner out. Its store takes no
    // write there, but says so only after the last check of the lease.
    const { message = "", reason } = answer.ok ? {} : answer.error.refusal;
    const refused = message.includes("the store takes no write") ? undefined : reason;
    const earliestMs = this.#node.awakeFrom(sentMs);
    const heard = { nodeId, what, epoch, earliestMs, heardMs: performance.now(), refused };
    this.#heard.push(heard);
    return heard;
  }
}

/**
 * What was accepted although a later epoch had been served before the node can have looked at it,
 * as lines: there must be none. What was admitted before that may be heard later.
 */
export function falseAcceptances(heard: readonly Heard[]): string[] {
  const accepted = heard.filter(({ refused }) => refused === undefined);
  return accepted.flatMap(({ earliestMs, epoch, nodeId, what }) => {
    const later = accepted.find((one) => one.epoch > epoch && one.heardMs <= earliestMs);
    if (later === undefined) return [];
    const lateMs = Math.round(earliestMs - later.heardMs);
    return [
      `${nodeId} ${what} under ${epoch}, ${lateMs} ms after ${later.nodeId}'s ${later.epoch}`,
    ];
  });
}
