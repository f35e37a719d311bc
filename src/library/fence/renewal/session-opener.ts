/**
 * Asking for a session. A restored cluster may not know where the newest data is, so it first asks
 * for this node's high-water marks (law 31).
 */

import type { GroupId } from "../../../common/base/brands.ts";
import type { CallOptions } from "../../client/calls/call.ts";
import type { Client } from "../../client/client.ts";
import { asCoordinationError, localError } from "../../client/errors.ts";
import type { OpenSessionAnswer, Owner } from "../../../common/wire/api.ts";
import { BULK_BYTES_MAX, ITEMS_MAX } from "../../../common/wire/limits.ts";
import type { EpochMemory, RememberedEpoch } from "../epochs/epochs.ts";
import { noteGenerationId } from "../lineage/generation-ids.ts";
import type { NodeLineage } from "../lineage/node-lineage.ts";

export interface OpenerContext {
  readonly client: Pick<Client, "clusterId" | "ownership" | "keyspaces">;
  readonly owner: Owner;
  readonly group: GroupId;
  readonly epochs: EpochMemory;
  readonly lineage?: NodeLineage | undefined;
}

/** The cluster has heard the node's epochs by then, and only a new registration can follow. */
const FORGOTTEN = "the servers have lost the registration of this process; restart it";

export class SessionOpener {
  readonly #with: OpenerContext;
  /** Since the last session. The cluster may reject sessions for minutes after the report. */
  #hasReported = false;

  constructor(context: OpenerContext) {
    this.#with = context;
  }

  /** Throws a CoordinationError. */
  async open(options: CallOptions): Promise<OpenSessionAnswer> {
    const { client, epochs, group, lineage, owner } = this.#with;
    for (;;) {
      const offer = {
        canReportEpochs: epochs.marks !== undefined,
        hasReportedEpochs: this.#hasReported,
        ...lineage?.sessionFields,
      };
      let answer: OpenSessionAnswer;
      try {
        answer = await client.ownership.openSession({ owner, group, ...offer }, options);
      } catch (error) {
        const { reason, refusal } = asCoordinationError(error);
        if (reason === "NOT_FOUND") await this.#checkCluster(options);
        if (reason === "NOT_FOUND" && refusal.field === "owner.incarnation" && offer.seen)
          throw localError("STALE_INCARNATION", FORGOTTEN);
        if (reason === "UNTRUSTED" && refusal.field === "lineage" && lineage !== undefined)
          throw localError(reason, lineage.otherClusterText, refusal);
        throw error;
      }
      this.#hasReported = false;
      if (answer.reportEpochsFirst !== true) {
        const { generationId, header } = answer;
        if (lineage !== undefined) await lineage.history.enter(answer);
        lineage?.onSessionOpened(answer);
        if (generationId !== undefined) noteGenerationId(client, header.generation, generationId);
        return answer;
      }
      let purges = lineage?.history.purges;
      for (const part of inParts([...(epochs.marks?.() ?? [])])) {
        const history = part.isLast ? lineage?.history.lastReport : undefined;
        await client.ownership.reportEpochs({ owner, group, ...part, purges, ...history }, options);
        purges = undefined;
      }
      this.#hasReported = true;
    }
  }

  /**
   * A cluster that does not know this node may be a new one at the same addresses. A rejection has
   * no header that would tell, so this asks for an answer that has one (law 19).
   */
  async #checkCluster(options: CallOptions): Promise<void> {
    try {
      await this.#with.client.keyspaces.listKeyspaces({ pageSize: 1, skipCounts: true }, options);
    } catch (error) {
      if (asCoordinationError(error).reason === "CLUSTER_MISMATCH") throw error;
    }
  }
}

/** At least one part, each within the limits of a request. */
function* inParts(
  all: readonly RememberedEpoch[],
): Generator<{ readonly marks: readonly RememberedEpoch[]; readonly isLast: boolean }> {
  let marks: RememberedEpoch[] = [];
  let bytes = 0;
  for (const mark of all) {
    const { endKey, startKey } = mark.span;
    const markBytes = mark.keyspace.length + startKey.length + (endKey?.length ?? 0);
    if (marks.length === ITEMS_MAX || bytes + markBytes > BULK_BYTES_MAX) {
      yield { marks, isLast: false };
      [marks, bytes] = [[], 0];
    }
    marks.push(mark);
    bytes += markBytes;
  }
  yield { marks, isLast: true };
}
