/**
 * The streams between Heartbeat nodes and servers. As over TCP, messages keep their order, and a
 * stream that has lost one carries no more. A copy of a beat may reach any server much later, on a
 * stream that the node does not read. Every message passes through its wire encoding.
 */

import type { ServerId } from "../../../src/common/base/brands.ts";
import type { Prng } from "../../../src/common/base/prng.ts";
import type { Result } from "../../../src/common/base/result.ts";
import type { Refusal } from "../../../src/common/wire/api.ts";
import { type Reason, REASONS } from "../../../src/common/wire/errors.ts";
import { BELL, HEARTBEAT } from "../../../src/common/wire/streams/heartbeat.ts";
import type { ServerCore } from "../../../src/directory/server/process/server-core.ts";
import type { ProcessClock } from "../../kit/virtual/process-clock.ts";
import type { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";
import type { Line, LineEvents } from "../../kit/heartbeat-node.ts";
import type { Events } from "../data/events.ts";

const LATE_MS = [30, 200, 700, 2_000, 5_000];

export interface LineWorld {
  readonly clock: VirtualClock;
  readonly prng: Prng;
  readonly events: Pick<Events, "count" | "say">;
  readonly serverIds: () => readonly ServerId[];
  /** The server's present process, if it has one. */
  readonly serverAt: (id: ServerId) => { core: ServerCore; clock: ProcessClock } | undefined;
  /** Wraps the services that a server calls for a node. */
  readonly tap?: (services: ServerCore["services"]) => ServerCore["services"];
  /** A cut in one direction, between a node and all servers. */
  readonly isCut?: (what: "beat" | "answer", nodeId: string) => boolean;
  readonly onBug: (error: unknown) => void;
}

export class Lines {
  /** The share of the messages that each mishap befalls. */
  noise: Readonly<Record<"lost" | "late" | "repeated", number>> | undefined;
  readonly cuts = new Set<{ readonly nodeId: string; readonly servers: readonly ServerId[] }>();
  readonly #world: LineWorld;

  constructor(world: LineWorld) {
    this.#world = world;
  }

  /** A stream that ends gives the error's reason as its message. */
  dial(nodeId: string, id: ServerId, listener: LineEvents): Line {
    const { clock, events, onBug, prng, serverAt, serverIds } = this.#world;
    const server = serverAt(id);
    const [out, back] = [this.#way("beat", nodeId, id), this.#way("answer", nodeId, id)];
    const end = (reason: Reason): void => back(() => listener.onEnd(REASONS[reason].grpc, reason));
    if (server === undefined) return { send: () => end("TRANSIENT"), close: () => {} };
    const { heartbeat, services } = server.core;
    const isUp = (): boolean => serverAt(id)?.core === server.core;
    const ring = (): void => back(() => listener.onMessage(BELL));
    const stream = heartbeat({ services: this.#world.tap?.(services) ?? services, ring, onBug });
    let isDropped = false;
    const serve = async (request: Buffer): Promise<void> => {
      if (!isUp()) return;
      if (isDropped) events.count("beat on a dropped stream");
      const result = await stream.beat(decoded(HEARTBEAT.decodeRequest(request)));
      if (!isUp()) return;
      if (!result.ok) {
        events.say(`server ${id} ends a stream of ${nodeId}: ${result.error.message}`);
        stream.close();
        return end(result.error.reason);
      }
      const answer = decoded(HEARTBEAT.decodeAnswer(HEARTBEAT.encodeAnswer(result.value)));
      back(() => listener.onMessage(answer));
    };
    return {
      send: (beat) => {
        const request = HEARTBEAT.encodeRequest(beat);
        out(() => {
          if (isUp()) server.clock.enter(() => void serve(request).catch(onBug));
          else end("TRANSIENT");
        });
        if (!this.#befalls("beat", "repeated")) return;
        clock.after(prng.pick(LATE_MS), () => {
          const close = (): void => copy.close();
          const copy = this.dial(nodeId, prng.pick(serverIds()), {
            onMessage: close,
            onEnd: close,
          });
          if (this.noise !== undefined) copy.send(beat);
        });
      },
      close: () => {
        isDropped = true;
        // A server may learn only much later that the node has hung up.
        const afterMs = this.noise === undefined ? 3 : prng.pick([0, ...LATE_MS]);
        clock.after(afterMs, () => server.clock.enter(() => stream.close()));
      },
    };
  }

  #way(what: "beat" | "answer", nodeId: string, id: ServerId): (arrive: () => void) => void {
    const { clock, prng } = this.#world;
    let [lastMs, isBroken] = [0, false];
    return (arrive) => {
      const isCut = [...this.cuts].some((cut) => cut.nodeId === nodeId && cut.servers.includes(id));
      isBroken ||= this.#world.isCut?.(what, nodeId) === true;
      isBroken ||= isCut || this.#befalls(what, "lost");
      if (isBroken) return;
      const delayMs = this.#befalls(what, "late") ? prng.pick(LATE_MS) : 2 * prng.nextFraction();
      lastMs = Math.max(lastMs, clock.nowMs() + delayMs) + 0.01;
      clock.after(lastMs - clock.nowMs(), arrive);
    };
  }

  #befalls(what: "beat" | "answer", mishap: "lost" | "late" | "repeated"): boolean {
    const isHit = this.noise !== undefined && this.#world.prng.chance(this.noise[mishap]);
    if (isHit) this.#world.events.count(`${what} ${mishap}`);
    return isHit;
  }
}

function decoded<T>(result: Result<T, Refusal>): T {
  if (!result.ok) throw new Error(`a message cannot be read: ${result.error.message}`);
  return result.value;
}
