/**
 * One process of a storage node: a real seat over real gRPC, in this process, so that all guards
 * can be asked at the same instant of one clock.
 */

import type { Epoch } from "../../src/common/base/brands.ts";
import type { ChannelFactory } from "../../src/library/client/channel.ts";
import { processTimers } from "../../src/library/client/grpc/process-time.ts";
import type { EpochMap } from "../../src/library/fence/epochs/epoch-map.ts";
import type { ProcessStart } from "../../src/library/fence/process/process-start.ts";
import type { SeatEvent } from "../../src/library/fence/seat-events.ts";
import type { Owner, WatchFrame } from "../../src/common/wire/api.ts";
import {
  killOwner,
  type SoakOwner,
  startOwner,
  volatileMemory,
} from "../integration/soak/owners.ts";
import { realClient } from "../kit/processes/clients.ts";
import { sampleKey } from "../sim/actors/keyspaces.ts";
import type { Admitted, Guarding } from "../sim/checkers/p16-one-owner.ts";
import { tapWatches } from "../sim/properties/tap-watches.ts";
import type { DeafGuard } from "./faults/planted.ts";
import type { RoundHistory } from "./checks/round-history.ts";

export interface ChaosOwnerOptions {
  readonly name: string;
  readonly nodeId: string;
  readonly endpoints: readonly string[];
  readonly channels: ChannelFactory;
  readonly history: RoundHistory;
  /** Outlives the process. */
  readonly memory: EpochMap;
  readonly start: ProcessStart | undefined;
  readonly signal: AbortSignal;
  /** Planted: it decides in place of the seat's own. */
  readonly deaf?: DeafGuard | undefined;
}

export class ChaosOwner implements Guarding {
  readonly name: string;
  readonly nodeId: string;
  isDead = false;
  /** When a renewal was last answered. */
  renewedAtMs = 0;
  /** Why the last renewal has failed, if it has. */
  lastFailure = "";
  readonly #options: ChaosOwnerOptions;
  readonly #owner: SoakOwner;
  readonly #listening: Promise<void>;

  private constructor(options: ChaosOwnerOptions, owner: SoakOwner) {
    this.#options = options;
    this.name = options.name;
    this.nodeId = options.nodeId;
    this.#owner = owner;
    this.#listening = this.#listen();
  }

  /** Throws a CoordinationError when it could not be registered. */
  static async start(options: ChaosOwnerOptions): Promise<ChaosOwner> {
    const { channels, endpoints, history, memory, name, nodeId, signal, start } = options;
    // A round may replace every server, so the node must follow the members as a user's does.
    const client = realClient(endpoints, name, channels, processTimers);
    history.operations.listenTo(client, name);
    tapWatches(client, (scope) => {
      const frames: WatchFrame[] = [];
      history.watches.push({ watcher: name, scope, frames });
      return (frame) => frames.push(frame);
    });
    try {
      const epochs = volatileMemory(memory);
      const owner = await startOwner(endpoints, nodeId, { client, epochs, start, signal });
      return new ChaosOwner(options, owner);
    } catch (error) {
      client.close();
      throw error;
    }
  }

  admitted(): readonly Admitted[] {
    const { seat } = this.#owner;
    if (this.isDead) return [];
    const admitted = seat.holds().flatMap((hold): Admitted[] => {
      const { keyspace, rangeId, span, epoch, kind, remainingMs } = hold;
      const { key, name } = sampleKey(keyspace, span.startKey);
      const admission = seat.guard({ keyspace, key, epoch });
      if (admission.ok) admission.value.finish();
      // What was admitted may still end while a hand-over drains.
      const isHolding = admission.ok || kind === "draining";
      if (!isHolding || remainingMs === undefined || remainingMs <= 0) return [];
      return [{ name, rangeId, epoch, remainingMs }];
    });
    return this.#options.deaf?.admitted(admitted) ?? admitted;
  }

  admits(name: string): boolean {
    return this.admitted().some((one) => one.name === name);
  }

  /** Whether it admits keys of the range under the epoch, as this incarnation. */
  serves(owner: Owner, rangeId: string, epoch: Epoch): boolean {
    const { incarnation, nodeId } = this.#owner.seat;
    if (owner.nodeId !== nodeId || owner.incarnation !== incarnation) return false;
    return this.admitted().some((one) => one.rangeId === rangeId && one.epoch === epoch);
  }

  /** Gives up some of what it holds; tells nobody but the directory. */
  async release(isChosen: () => boolean): Promise<void> {
    const chosen = this.#owner.seat.holds().filter(isChosen);
    await this.#owner.seat.release(chosen.map(({ rangeId }) => rangeId));
  }

  async kill(): Promise<void> {
    this.isDead = true;
    await killOwner(this.#owner);
    await this.#listening;
  }

  async close(): Promise<void> {
    await this.#owner.seat.close({ release: true });
    await this.kill();
  }

  async #listen(): Promise<void> {
    for await (const event of this.#owner.seat.events()) this.#onEvent(event);
  }

  #onEvent(event: SeatEvent): void {
    const { calls, violations } = this.#options.history;
    switch (event.kind) {
      case "renewed":
        this.renewedAtMs = event.atMs;
        this.lastFailure = "";
        calls.count("renew", "applied");
        return;
      case "renewalFailed":
        this.lastFailure = `${event.reason}, ${event.message}`;
        return calls.count("renew", "unknown");
      case "stopped": {
        const { reason, message } = event;
        if (reason === undefined) return;
        const what = `${this.name} has stopped for good: ${reason}, ${message}`;
        violations.push({ check: "recovery", what });
        return;
      }
      case "registered":
      case "sessionOpened":
      case "granted":
      case "accepted":
      case "held":
      case "sessionClosed":
      case "handingOver":
      case "suspect":
      case "affine":
      case "pausesTooLong":
      case "expired":
      case "reshaped":
      case "ended":
      case "refused":
    }
  }
}
