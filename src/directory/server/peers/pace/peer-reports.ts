/**
 * What servers tell each other of their delays, and the latest answers. The probe that asks also
 * measures the round trip.
 */

import type { ServerId } from "../../../../common/base/brands.ts";
import { bool, type Codec, optional, struct, uint } from "../../../../common/base/codec.ts";

export interface PaceReport {
  readonly syncMs: number;
  /** Since its last timed write ended; undefined: it has not written since its start. */
  readonly syncAgeMs: number | undefined;
  readonly roundTripMs: number;
  readonly pausedMs: number;
  /** It is slow, or was lately. */
  readonly wantsNoGroups: boolean;
  /** How much longer it asks its peers to wait for it, because it is crowded. Usually 0. */
  readonly patienceMs: number;
}

export const PACE_REPORT: Codec<PaceReport> = struct<PaceReport>({
  syncMs: uint,
  syncAgeMs: optional(uint),
  roundTripMs: uint,
  pausedMs: uint,
  wantsNoGroups: bool,
  patienceMs: uint,
});

/** Resolves with undefined if the peer does not answer. */
export type Probe = (server: ServerId) => Promise<Pick<PeerAnswer, "report"> | undefined>;

/** A peer that has not answered for so long is taken to be away. */
const ANSWER_LIFE_MS = 2_500;

export interface PeerAnswer {
  readonly server: ServerId;
  readonly askedMs: number;
  readonly answeredMs: number;
  /** undefined: the peer takes no part. */
  readonly report: PaceReport | undefined;
}

export class PeerReports {
  readonly #probe: Probe;
  readonly #nowMs: () => number;
  readonly #answers = new Map<ServerId, PeerAnswer>();

  constructor(probe: Probe, nowMs: () => number) {
    this.#probe = probe;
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
    const answer = await this.#probe(server);
    if (askedMs < (this.#answers.get(server)?.askedMs ?? -Infinity)) return answer !== undefined;
    const answeredMs = this.#nowMs();
    if (answer === undefined) this.#answers.delete(server);
    else this.#answers.set(server, { server, askedMs, answeredMs, report: answer.report });
    return answer !== undefined;
  }
}
