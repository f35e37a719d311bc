/**
 * The load of the move simulation, and its checks. The one operation appends a mark to a key's
 * value and returns the new value, so a write that is lost or applied twice shows at once.
 */

import { bytesToUtf8, utf8ToBytes } from "../../../src/base/bytes.ts";
import { localRefusal } from "../../../src/client/errors.ts";
import {
  type Claim,
  failed,
  namespaceOf,
  receiptOf,
  type Refusal,
  type RequestContext,
  type Result,
  RouteError,
  type Routes,
} from "../../../src/index.ts";
import type { MemoryStore } from "../../../src/testing/mover/memory-store.ts";
import { must } from "../must.ts";
import { inside, KEYSPACE, type MoveWorld } from "./move-world.ts";

export const MOVED_DATA = 31;
export const ONE_WRITER = 32;

const NO_ANSWER_MS = 700;

type Answer = Result<string, Refusal>;

interface KeyHistory {
  /** The value in the last acknowledgement. */
  acknowledged: string;
  /** The marks since then whose outcome is unknown. */
  unknown: string[];
  count: number;
}

export class Appenders {
  acknowledgedCount = 0;
  readonly #world: MoveWorld;
  readonly #routes: Routes;
  readonly #keys = new Map<string, KeyHistory>();
  /** Every write that a node has answered, numbered in the order in which the handlers ran. */
  readonly #accepted: { order: number; epoch: number; nodeId: string }[] = [];
  #handled = 0;

  constructor(world: MoveWorld, routes: Routes) {
    this.#world = world;
    this.#routes = routes;
  }

  get keys(): readonly string[] {
    return [...this.#keys.keys()];
  }

  /** Returns whether the write was acknowledged. One key has one writer at a time. */
  async append(key: string, padding = 0): Promise<boolean> {
    const history = this.#keys.get(key) ?? { acknowledged: "", unknown: [], count: 0 };
    this.#keys.set(key, history);
    const mark = `${++history.count}${"x".repeat(padding)},`;
    let value: string;
    try {
      const send = ({ claim }: { claim: Claim }): Promise<Answer> => this.#send(claim, mark);
      ({ value } = await this.#routes.withOwner(key, send, { deadlineMs: 8_000 }));
    } catch (error) {
      if (!(error instanceof RouteError)) throw error;
      history.unknown.push(mark);
      return false;
    }
    const { acknowledged, unknown } = history;
    const added = value.slice(acknowledged.length).split(/(?<=,)/);
    const isExact = new Set(added).size === added.length && added.at(-1) === mark;
    must(
      value.startsWith(acknowledged) &&
        isExact &&
        added.every((one) => one === mark || unknown.includes(one)),
      MOVED_DATA,
      `key ${key} was "${ending(acknowledged)}", and is "${ending(value)}" after write ${mark}`,
    );
    history.acknowledged = value;
    history.unknown = unknown.filter((one) => !added.includes(one));
    this.acknowledgedCount++;
    return true;
  }

  /** Whether a store has every acknowledged write of these keys. */
  isAllIn(store: MemoryStore, keys = this.keys): boolean {
    return keys.every((key) =>
      textOf(store.get(KEYSPACE, utf8ToBytes(key))).startsWith(
        this.#keys.get(key)?.acknowledged ?? "",
      ),
    );
  }

  checkOneWriter(): void {
    const writes = this.#accepted.toSorted((a, b) => a.order - b.order);
    for (const [at, write] of writes.entries()) {
      const last = writes[at - 1] ?? write;
      must(
        write.epoch > last.epoch || (write.epoch === last.epoch && write.nodeId === last.nodeId),
        ONE_WRITER,
        `${write.nodeId} accepted a write under epoch ${write.epoch}, after ${last.nodeId} had ` +
          `under ${last.epoch}`,
      );
    }
  }

  #send(claim: Claim, mark: string): Promise<Answer> {
    const silence = this.#world
      .pass(NO_ANSWER_MS)
      .then(() => failed(localRefusal("UNCERTAIN", "no answer")));
    return Promise.race([this.#deliver(claim, mark), silence]);
  }

  async #deliver(claim: Claim, mark: string): Promise<Answer> {
    const nodeId = claim.nodeId ?? "";
    await this.#world.pass(1);
    const process = this.#world.processes.get(nodeId);
    if (process?.node === undefined) return failed(localRefusal("LOST_AUTHORITY", "it is down"));
    const { clock, node, store } = process;
    await inside(clock, Promise.resolve());
    let write: { order: number; epoch: number; nodeId: string } | undefined;
    const handler = async (context: RequestContext): Promise<string> => {
      await clock.passing(this.#world.between(0, 6));
      const [namespace, key] = [namespaceOf(context), context.keyBytes];
      const value = textOf(store.get(namespace, key)) + mark;
      const entries = [{ key, value: utf8ToBytes(value) }];
      store.write({ namespace, entries, receipt: receiptOf(context, value) });
      write = { order: ++this.#handled, epoch: context.fenceToken.epoch, nodeId };
      return value;
    };
    const answer = await node.run(claim, handler, {
      forward: (to) => inside(clock, this.#send(to.claim, mark)),
    });
    if (answer.ok && write !== undefined) this.#accepted.push(write);
    await this.#world.pass(1);
    return answer;
  }
}

function textOf(bytes: Uint8Array | undefined): string {
  return (bytes && bytesToUtf8(bytes)) ?? "";
}

function ending(value: string): string {
  return value.replaceAll("x", "").slice(-30);
}
