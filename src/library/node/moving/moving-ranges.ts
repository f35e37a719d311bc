/**
 * Forwarding after a move. The former owner forwards a range's requests for a while, so that
 * clients with the old route lose nothing but one hop.
 */

import { spanContains } from "../../../common/base/span.ts";
import { failed, type Result } from "../../../common/base/result.ts";
import type { EventRange, SeatEvent } from "../../fence/seat-events.ts";
import type { UsedKey } from "../../replication/mover.ts";
import { ignoreRefusal } from "../../replication/ports.ts";
import type { Refusal, Route } from "../../../common/wire/api.ts";
import { type Reason, reasonRow } from "../../../common/wire/errors.ts";
import type { CheckedClaim } from "../../request/claim.ts";
import type { Host } from "../../host/host.ts";
import type { Forward } from "../../request/context.ts";

/** Half of a client's default attempt, so that the client hears why it got no answer. */
const LOOKUP_MS = 500;
/** A move's default settling time. */
const FORWARD_MS = 10_000;
const FORWARD_TIMEOUT_MS = 1_000;
const HOPS_MAX = 2;
const MISROUTED: ReadonlySet<Reason> = new Set(["STALE_EPOCH", "NOT_OWNER", "LOST_AUTHORITY"]);

interface Departure {
  readonly range: EventRange;
  readonly untilMs: number;
  route?: Promise<Route | undefined> | undefined;
}

export class MovingRanges {
  readonly #host: Pick<Host, "client" | "clock">;
  readonly #nodeId: string;
  readonly #departures = new Set<Departure>();

  constructor(host: Pick<Host, "client" | "clock">, nodeId: string) {
    this.#host = host;
    this.#nodeId = nodeId;
  }

  onEvent(event: SeatEvent): void {
    if (event.kind === "ended" && event.why === "handedOver") {
      this.#forgetOld();
      this.#departures.add({ range: event, untilMs: this.#host.clock.nowMs() + FORWARD_MS });
    }
  }

  /** Forwards a rejected request if this node has just handed its key over. */
  async forward<Value>(
    claim: CheckedClaim,
    key: UsedKey,
    refusal: Refusal,
    send: Forward<Value>,
  ): Promise<Result<Value, Refusal>> {
    const { hops = 0 } = claim;
    const route = hops < HOPS_MAX && MISROUTED.has(refusal.reason) && (await this.#routeOf(key));
    const [address] = route ? route.addresses : [];
    const nodeId = route ? route.descriptor.owner?.nodeId : undefined;
    if (!route || address === undefined || nodeId === undefined) return failed(refusal);
    const { epoch } = route.descriptor;
    const onward = { ...claim, epoch, nodeId, hops: hops + 1 };
    const limits = { timeoutMs: FORWARD_TIMEOUT_MS, maxStalenessMs: 0 };
    const { position } = key;
    const answer = await send({ address, nodeId, epoch, position, ...limits, claim: onward });
    if (answer.ok) return answer;
    const theirs = "isAnswered" in answer.error ? answer.error.refusal : answer.error;
    // Unless the write may have happened, our own answer is better: it repairs the client's route.
    return failed(reasonRow(theirs.reason).outcome === "unknown" ? theirs : refusal);
  }

  /** Asks the directory once for each range that has left. */
  async #routeOf({ keyspace, position }: UsedKey): Promise<Route | undefined> {
    this.#forgetOld();
    const departure = [...this.#departures].findLast(({ range }) => {
      return range.keyspace === keyspace && spanContains(range.span, position);
    });
    if (departure === undefined) return undefined;
    departure.route ??= this.#host.client.directory
      .lookup({ keyspace, key: position, isPosition: true }, { deadlineMs: LOOKUP_MS })
      .then(({ route }) => route, ignoreRefusal);
    const route = await departure.route;
    const isElsewhere = route?.descriptor.owner?.nodeId !== this.#nodeId;
    return route && isElsewhere && spanContains(route.descriptor.span, position)
      ? route
      : undefined;
  }

  #forgetOld(): void {
    const nowMs = this.#host.clock.nowMs();
    for (const departure of this.#departures) {
      if (departure.untilMs > nowMs) return;
      this.#departures.delete(departure);
    }
  }
}
