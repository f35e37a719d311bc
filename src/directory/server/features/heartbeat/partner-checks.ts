/**
 * Finds out which of a Heartbeat node's partners it may forget (decision 0159). No beat waits for
 * that, so the result goes into a later answer.
 */

import type { CallContext } from "../../../../common/wire/api-services.ts";
import { PARTNER_CHECK_MS } from "../../../../common/wire/limits.ts";
import type { Beat } from "../../../../common/wire/streams/heartbeat.ts";
import { removedPartners } from "../backups/partners.ts";
import type { Serving } from "../serving.ts";

export class PartnerChecks {
  readonly #host: Serving;
  #dueAtMs = -Infinity;
  #removedIds: readonly string[] = [];

  constructor(host: Serving) {
    this.#host = host;
  }

  isDue({ partnerIds }: Beat): boolean {
    return partnerIds !== undefined && this.#host.clock.nowMs() >= this.#dueAtMs;
  }

  async check({ node: { nodeId }, partnerIds }: Beat, context: CallContext): Promise<void> {
    this.#dueAtMs = this.#host.clock.nowMs() + PARTNER_CHECK_MS;
    this.#removedIds = (await removedPartners(this.#host, { nodeId, partnerIds }, context)) ?? [];
  }

  /** If the answer is lost, the node lists these partners again. */
  takeRemoved(): readonly string[] | undefined {
    const removed = this.#removedIds.filter((id) => !this.#host.rootState.nodes.has(id));
    this.#removedIds = [];
    return removed.length === 0 ? undefined : removed;
  }
}
