/**
 * A watcher: it follows the changes in a scope of its own and writes down every frame. Now and then
 * it leaves, and goes on from its last token with a new client; now and then it begins anew.
 */

import type { Bytes } from "../../src/common/base/bytes.ts";
import type { Prng } from "../../src/common/base/prng.ts";
import { CoordinationError } from "../../src/library/client/errors.ts";
import type { WatchInput } from "../../src/library/client/requests.ts";
import type { WatchFrame } from "../../src/common/wire/api.ts";
import { realClient } from "../kit/processes/clients.ts";
import { delay } from "../kit/processes/waiting.ts";
import type { RoundHistory } from "./checks/round-history.ts";

export interface LoadWatcherOptions {
  readonly name: string;
  /** For each new client. */
  readonly presentEndpoints: () => readonly string[];
  readonly prng: Prng;
  readonly history: RoundHistory;
  readonly scope: WatchInput;
  /** Of the keyspace that is looked up first. */
  readonly keyspace: string;
}

const STAYS_MS = { min: 1_000, max: 15_000 } as const;

export class LoadWatcher {
  readonly name: string;
  /** Everything in scope up to here it was told, by its present watch. */
  toldTo = 0;
  /** By any of its watches. */
  toldMost = 0;
  readonly #options: LoadWatcherOptions;
  #frames: WatchFrame[] = [];
  #token: Bytes | undefined;

  constructor(options: LoadWatcherOptions) {
    this.#options = options;
    this.name = options.name;
    this.#startOver();
  }

  async run(signal: AbortSignal): Promise<void> {
    const { prng } = this.#options;
    while (!signal.aborted) {
      await this.#follow(signal);
      await delay(prng.nextFraction() * 200);
      if (prng.chance(0.1)) this.#startOver();
    }
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const { keyspace, presentEndpoints, prng, scope } = this.#options;
    const client = realClient(presentEndpoints(), this.name);
    const leaving = AbortSignal.timeout(prng.nextInteger(STAYS_MS.min, STAYS_MS.max));
    const options = { signal: AbortSignal.any([signal, leaving]) };
    const input = {
      ...scope,
      resumeToken: this.#token,
      failIfCompacted: prng.chance(0.3),
      everyRevision: true,
    };
    try {
      // What a new client has not seen it can't miss: a replica that lags would do for it.
      await client.directory.lookup({ keyspace, key: new Uint8Array(0) }, options);
      for await (const frame of client.watch(input, options)) {
        this.#frames.push(frame);
        this.#token = frame.resumeToken;
        this.toldTo = Math.max(this.toldTo, frame.header.revision);
        this.toldMost = Math.max(this.toldMost, this.toldTo);
      }
    } catch (error) {
      if (!(error instanceof CoordinationError)) throw error;
      if (error.reason === "COMPACTED") this.#startOver();
    } finally {
      client.close();
    }
  }

  #startOver(): void {
    const { history, scope } = this.#options;
    this.#frames = [];
    this.#token = undefined;
    this.toldTo = 0;
    history.watches.push({ watcher: this.name, scope, frames: this.#frames });
  }
}
