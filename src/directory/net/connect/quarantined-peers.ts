/**
 * The peers that have said that they are quarantined. Such a server accepts no stream and answers
 * no question, but it gives its reason each time that it rejects a connection.
 */

import type { ServerId } from "../../../common/base/brands.ts";
import type { Standing, ToldRefusal } from "./standing.ts";
import type { Clock } from "../../replica/ports.ts";

/** A peer is dialled several times in this period, so one that has said nothing has stopped. */
const FRESH_MS = 10_000;
const PREFIX = /^this server is not an active member: /;

export class QuarantinedPeers {
  readonly #clock: Clock;
  readonly #heard = new Map<ServerId, { readonly message: string; readonly atMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The network must use the result in place of `standing`. */
  watch<Port extends Pick<Standing, "onRefusal">>(standing: Port): Port {
    const onRefusal = (peer: ServerId, refusal: ToldRefusal): void => {
      const message = refusal.details.replace(PREFIX, "");
      if (refusal.reason !== "distrusted") this.#heard.delete(peer);
      else this.#heard.set(peer, { message, atMs: this.#clock.nowMs() });
      standing.onRefusal?.(peer, refusal);
    };
    return { ...standing, onRefusal };
  }

  messageOf(peer: ServerId): string | undefined {
    const heard = this.#heard.get(peer);
    return heard && this.#clock.nowMs() - heard.atMs < FRESH_MS ? heard.message : undefined;
  }
}
