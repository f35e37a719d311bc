/**
 * A store that several storage nodes share: a fenced table in a process of its own, behind the same
 * service (wire.ts). An owner that was frozen, or cut off from the directory, may still believe in
 * its range; there it meets the epoch of its successor.
 */

import { type Bytes, failed, type Refusal, type Result } from "../../library/client/index.ts";
import type { FenceToken } from "../../library/fence/index.ts";
import type { PutAnswer, Store, Write } from "./store.ts";
import { KeyValueStub } from "./wire.ts";

/** Less than clients wait for a storage node, so that they hear what became of it. */
const TIMEOUT_MS = 500;

/** The shared store, as one storage node uses it. */
export class SharedStore implements Store {
  readonly #nodeId: string;
  readonly #stub: KeyValueStub;

  constructor(address: string, nodeId: string) {
    this.#nodeId = nodeId;
    this.#stub = new KeyValueStub(address);
  }

  async get(token: FenceToken, key: Bytes): Promise<Result<Bytes | undefined, Refusal>> {
    const answer = await this.#stub.get({ ...token, nodeId: this.#nodeId }, key, TIMEOUT_MS);
    return answer.ok ? answer : failed(answer.error.refusal);
  }

  async put(token: FenceToken, write: Write): Promise<Result<PutAnswer, Refusal>> {
    const answer = await this.#stub.put({ ...token, nodeId: this.#nodeId }, write, TIMEOUT_MS);
    return answer.ok ? answer : failed(answer.error.refusal);
  }

  close(): Promise<void> {
    this.#stub.close();
    return Promise.resolve();
  }
}
