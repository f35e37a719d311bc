/**
 * A client of the demo's storage nodes. All that it does is make one call at a time; whom to call,
 * and what to do after a failure, is left to `withOwner`.
 */

import type { Bytes, Destination, RouteCache, Routed } from "../../library/client/index.ts";
import type { PutAnswer } from "./store.ts";
import { type Claim, KeyValueStub } from "./wire.ts";

export interface DemoClientOptions {
  /** May be shared with other clients, and so may `nodes`. */
  readonly routes: RouteCache;
  readonly nodes: Pick<NodeStubs, "at">;
  /** No other client has the same, or ever had. */
  readonly clientId: string;
  /** For one get or put with all its attempts, from its turn on; default 20,000. */
  readonly deadlineMs?: number | undefined;
}

/** Throws a RouteError that says whether a write may have been carried out. */
export class DemoClient {
  readonly clientId: string;
  readonly #routes: RouteCache;
  readonly #nodes: DemoClientOptions["nodes"];
  readonly #deadlineMs: number;
  #lastSequence = 0;
  #lastPut: Promise<unknown> = Promise.resolve();

  constructor({ clientId, deadlineMs = 20_000, nodes, routes }: DemoClientOptions) {
    this.clientId = clientId;
    this.#routes = routes;
    this.#nodes = nodes;
    this.#deadlineMs = deadlineMs;
  }

  /** With `maxStalenessMs`, a replica may answer. */
  get(key: Bytes, maxStalenessMs = 0): Promise<Routed<Bytes | undefined>> {
    return this.#routes.withReplica(
      key,
      (to) =>
        this.#nodes.at(to.address).get(this.#claim(to), storedKey(key, to.position), to.timeoutMs),
      { deadlineMs: this.#deadlineMs, maxStalenessMs, ownerTakesTurn: true },
    );
  }

  /** Writes are numbered and go one after another: that is what lets a store forget older ones. */
  put(key: Bytes, value: Bytes): Promise<Routed<PutAnswer>> {
    const operationId = { clientId: this.clientId, sequence: ++this.#lastSequence };
    const send = (to: Destination): ReturnType<NodeStub["put"]> => {
      const write = { operation: to.operationId, key: storedKey(key, to.position), value };
      return this.#nodes.at(to.address).put(this.#claim(to), write, to.timeoutMs);
    };
    const options = { deadlineMs: this.#deadlineMs, operationId, isFirstTry: true };
    const put = this.#lastPut.then(() => this.#routes.withOwner(key, send, options));
    this.#lastPut = put.catch(() => undefined);
    return put;
  }

  #claim({ epoch, maxStalenessMs, nodeId, operationAgeMs }: Destination): Claim {
    return {
      keyspace: this.#routes.keyspace,
      epoch,
      nodeId,
      maxStalenessMs,
      operationAgeMs,
      span: NO_SPAN,
    };
  }
}

/** Only storage nodes state one. */
const NO_SPAN = { startKey: new Uint8Array(0), endKey: undefined };

/** A hashed key is kept behind its hash: so it lies in its range, and nodes need not hash. */
export function storedKey(key: Bytes, position: Bytes): Bytes {
  return position === key ? key : Buffer.concat([position, key]);
}

export type NodeStub = Pick<KeyValueStub, "get" | "put">;

/** One connection to each address that is in use. */
export class NodeStubs {
  readonly #stubs = new Map<string, KeyValueStub>();

  at(address: string): NodeStub {
    const stub = this.#stubs.get(address) ?? new KeyValueStub(address);
    this.#stubs.set(address, stub);
    return stub;
  }

  /** Those that a node has left, or all. */
  close(addresses: Iterable<string> = this.#stubs.keys()): void {
    for (const address of addresses) {
      this.#stubs.get(address)?.close();
      this.#stubs.delete(address);
    }
  }
}
