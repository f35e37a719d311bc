/**
 * What every client process of the simulation is made of: a clock, a real client over faulty
 * channels, and chance of its own.
 */

import { Prng } from "../../../src/common/base/prng.ts";
import type { ChannelFactory } from "../../../src/library/client/channel.ts";
import { Client } from "../../../src/library/client/client.ts";
import { CoordinationError } from "../../../src/library/client/errors.ts";
import type { ChannelParty, FaultyChannels } from "../../kit/faults/faulty-channels.ts";
import { ProcessClock } from "../../kit/virtual/process-clock.ts";
import type { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";
import { WatchChecker } from "../checkers/p20-watch.ts";
import type { Operations } from "../operations.ts";
import type { ShardOracle } from "../properties/oracle.ts";
import { tapWatches } from "../properties/tap-watches.ts";
import type { Trace } from "../runner/trace.ts";
import type { SampleKeys } from "./keyspaces.ts";

/** What actors share. */
export interface ActorWorld {
  readonly clock: VirtualClock;
  readonly channels: FaultyChannels;
  /** Addresses of the servers. */
  readonly endpoints: readonly string[];
  readonly trace: Trace;
  readonly operations: Operations;
  readonly samples: SampleKeys;
  readonly oracle: ShardOracle;
  readonly seed: number;
  readonly onBug: (error: unknown) => void;
}

export interface PartyOptions {
  readonly name: string;
  readonly rate?: number;
  readonly startMs?: number;
  readonly onRan?: () => void;
  /** In place of the faulty ones to the servers. */
  readonly channels?: ChannelFactory | undefined;
}

/** While nobody answers, more callers would only make more of the same. */
const AT_A_TIME = 3;

export class Party implements ChannelParty {
  readonly name: string;
  readonly clock: ProcessClock;
  readonly client: Client;
  readonly prng: Prng;
  protected readonly world: ActorWorld;

  constructor(world: ActorWorld, { channels, name, ...time }: PartyOptions) {
    this.world = world;
    this.name = name;
    this.clock = new ProcessClock(world.clock, time);
    this.prng = Prng.fromSeed(world.seed * 1_000_003 + hashName(name));
    this.client = new Client({
      endpoints: world.endpoints,
      channels: channels ?? world.channels.factory(this),
      clock: this.clock,
      timers: this.clock,
      prng: this.prng.clone(),
      clientId: name.replace("#", "-"),
    });
  }

  /** For watches that the product begins, each with a snapshot. */
  protected checkWatches(): void {
    const revisions = new WeakMap<Uint8Array, number>();
    tapWatches(this.client, (scope) => {
      const resumedAfter = scope.resumeToken && revisions.get(scope.resumeToken);
      const checker = new WatchChecker(this.world.oracle, scope, resumedAfter);
      return (frame) => {
        if (frame.resumeToken) revisions.set(frame.resumeToken, frame.header.revision);
        try {
          checker.onFrame(frame);
        } catch (error) {
          this.world.onBug(error);
        }
      };
    });
  }

  /** Does something again and again, at about this pace, a few at a time. */
  repeat(everyMs: number, act: () => Promise<void>): void {
    let underWay = 0;
    const over = (): void => {
      underWay--;
    };
    const next = (): void => {
      this.clock.after(everyMs * (0.2 + 1.6 * this.prng.nextFraction()), () => {
        next();
        if (underWay >= AT_A_TIME) return;
        underWay++;
        this.tolerant(act).then(over, this.world.onBug);
      });
    };
    next();
  }

  /** What clients are prepared for: the outcome is told, and the act is over. */
  async tolerant(act: () => Promise<void>): Promise<void> {
    try {
      await act();
    } catch (error) {
      if (!(error instanceof CoordinationError)) throw error;
      const { trace } = this.world;
      trace.say(`${this.name}: ${error.reason}, ${error.outcome}`);
      if (error.outcome === "unknown") trace.count("unknownOutcomes");
    }
  }
}

function hashName(name: string): number {
  let hash = 7;
  for (let at = 0; at < name.length; at++) hash = (hash * 31 + name.charCodeAt(at)) % 1_000_000;
  return hash;
}
