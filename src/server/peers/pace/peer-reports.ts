/**
 * The question by which servers learn each other's delays, and the latest answers. Asking it also
 * measures the round trip, even to a server of a release that does not know the question.
 */

import type { ServerId } from "../../../base/brands.ts";
import { bool, optional, struct, uint } from "../../../base/codec.ts";
import { ok } from "../../../base/result.ts";
import { callPeer, type PeerPorts } from "../failover.ts";
import { binaryCodecs, peerMethod, PLAIN_QUESTION } from "../methods.ts";

export interface PaceReport {
  readonly syncMs: number;
  /** Since its last timed write ended; undefined: it has not written since its start. */
  readonly syncAgeMs: number | undefined;
  readonly roundTripMs: number;
  readonly pausedMs: number;
  /** It is slow, or was lately. */
  readonly wantsNoGroups: boolean;
}

export const PACE_METHOD = "Pace";

const PACE = peerMethod<object, { readonly report: PaceReport | undefined }>({
  name: PACE_METHOD,
  ...PLAIN_QUESTION,
  codecs: binaryCodecs(
    struct({}),
    struct({
      report: optional(
        struct<PaceReport>({
          syncMs: uint,
          syncAgeMs: optional(uint),
          roundTripMs: uint,
          pausedMs: uint,
          wantsNoGroups: bool,
        }),
      ),
    }),
  ),
  ifUnknown: { report: undefined },
  serve: ({ pace }: { pace: { report(): PaceReport } }) => ok({ report: pace.report() }),
});

const CALL = { timeoutMs: 4_000 };
/** A peer that has not answered for so long is taken to be away. */
const ANSWER_LIFE_MS = 2_500;

/** The question names its server, and its silence says nothing about where shards are. */
const NO_HOLDERS: PeerPorts["holders"] = {
  candidates: () => [],
  isSilent: () => false,
  onSilent: () => {},
  onAnswer: () => {},
};

export interface PeerAnswer {
  readonly server: ServerId;
  readonly askedMs: number;
  readonly answeredMs: number;
  /** undefined: the peer is of an older release, or takes no part. */
  readonly report: PaceReport | undefined;
}

export class PeerReports {
  readonly #ports: PeerPorts;
  readonly #nowMs: () => number;
  readonly #answers = new Map<ServerId, PeerAnswer>();

  constructor({ forwarder, clock, timers }: Omit<PeerPorts, "holders">, nowMs: () => number) {
    this.#ports = { forwarder, clock, timers, holders: NO_HOLDERS };
    this.#nowMs = nowMs;
  }

  /** The latest answer of each peer that still answers. */
  current(): readonly PeerAnswer[] {
    for (const { server, answeredMs } of this.#answers.values()) {
      if (this.#nowMs() - answeredMs > ANSWER_LIFE_MS) this.#answers.delete(server);
    }
    return [...this.#answers.values()];
  }

  /** Resolves with whether the peer has answered. */
  async ask(server: ServerId): Promise<boolean> {
    const askedMs = this.#nowMs();
    const answer = await callPeer(this.#ports, { server, method: PACE, request: {} }, CALL);
    if (askedMs < (this.#answers.get(server)?.askedMs ?? -Infinity)) return answer.ok;
    if (!answer.ok) this.#answers.delete(server);
    else this.#answers.set(server, { server, askedMs, answeredMs: this.#nowMs(), ...answer.value });
    return answer.ok;
  }
}
