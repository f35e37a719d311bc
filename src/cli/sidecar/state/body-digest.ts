/**
 * The digest of a request's body, taken as the body streams to the service. An operation id that a
 * caller chose stands for one body (law 56), also if the service reads only a part of it.
 */

import { createHash } from "node:crypto";
import type { BodySink } from "../../../library/http-client/types.ts";
import { digestOfParts } from "../../../library/request/operation.ts";

export class BodyDigest implements BodySink {
  /** Set at the end of the body. */
  value: string | undefined;
  onDrain: (() => void) | undefined;
  readonly #sha256 = createHash("sha256");
  #service: BodySink | undefined;
  #onEnd: (() => void) | undefined;

  constructor(service: BodySink | undefined) {
    this.#service = service;
    if (service !== undefined) service.onDrain = () => this.onDrain?.();
  }

  get needsDrain(): boolean {
    return this.#service?.needsDrain === true;
  }

  /** The rest of the body goes only into the digest. */
  detach(onEnd: () => void): void {
    this.#service = undefined;
    this.#onEnd = onEnd;
    this.onDrain?.();
  }

  write(chunk: Uint8Array): void {
    this.#sha256.update(chunk);
    this.#service?.write(chunk);
  }

  end(): void {
    this.value = digestOfParts(this.#sha256);
    this.#service?.end();
    this.#onEnd?.();
  }
}
