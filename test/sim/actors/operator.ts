/**
 * Operators: they create the keyspaces, grant what nobody owns, record and withdraw successors, and
 * ask again under the same request id when they were not told what became of a grant.
 */

import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { CoordinationError } from "../../../src/library/client/errors.ts";
import type { GrantItem, RangeRecord, SingleGrant } from "../../../src/common/wire/api.ts";
import { askGrant, type AskedGrant, ignoreFailure } from "../../chaos/history/ask-grant.ts";
import type { GrantOutcome, Operation } from "../../chaos/history/judge.ts";
import { SHARD } from "../../kit/virtual/cluster.ts";
import { Administrator, keyspaceNamed } from "./administrator.ts";
import { AUTO, SPLIT_KEYS } from "./keyspaces.ts";

/**
 * "wait": after the lease; "handOver": the owner is asked to hand over at once; "now": whatever the
 * owner does (law 12).
 */
export type GrantKind = "onlyUnowned" | "wait" | "handOver" | "now";

const BURST_GRANTS = 6;
const SETUP_RETRY_MS = 200;
/** An impatient operator meets more unknown outcomes. */
const IMPATIENT_MS = 150;
const PATIENT_MS = 5_000;
const RESOLVE_MS = 8_000;
/** Not longer than what keyspaces have at first, or 3 s. */
const LEASES_MS = [1_500, 2_100, 3_000] as const;

export class Operator extends Administrator {
  /** No act gives it a range: each grant would keep its session alive (law 11). */
  absentNodeId: string | undefined;

  /** As last listed. */
  ranges: readonly RangeRecord[] = [];
  #burstCount = 0;

  /** Makes the keyspaces with the ranges that have sample keys, however long it takes. */
  async createKeyspaces(leaseDurationsMs: readonly number[]): Promise<void> {
    for (const [at, leaseDurationMs] of leaseDurationsMs.entries()) {
      const name = `space${at}`;
      const request = keyspaceNamed(name, leaseDurationMs);
      await this.#untilDone(() => this.client.keyspaces.createKeyspace(request));
      const splitKeys = SPLIT_KEYS.map(utf8ToBytes);
      await this.#untilDone(() =>
        this.client.keyspaces.defineRanges({ keyspace: name, splitKeys }),
      );
      this.samples.add(name);
    }
  }

  /** An attempt of unknown outcome may have succeeded: then the next one finds it done. */
  async #untilDone(attempt: () => Promise<unknown>): Promise<void> {
    for (;;) {
      try {
        await attempt();
        return;
      } catch (error) {
        if (!(error instanceof CoordinationError)) throw error;
        if (error.reason === "ALREADY_EXISTS") return;
        await this.clock.passing(SETUP_RETRY_MS);
      }
    }
  }

  /** One act of whatever comes to mind. */
  async act(): Promise<void> {
    await this.list();
    if (this.ranges.length === 0) return;
    const range = this.prng.pick(this.ranges);
    if (range.successor !== undefined && this.prng.chance(0.2)) return this.#withdraw(range);
    if (this.prng.chance(0.05)) return this.#update(range.descriptor.keyspace);
    const kind = this.prng.pick(["wait", "handOver", "wait", "handOver", "now"] as const);
    const present = this.nodeIds.filter((nodeId) => nodeId !== this.absentNodeId);
    // Grants that reach the leader together share an entry. Some of them name the same range.
    const length = this.prng.chance(0.2) ? BURST_GRANTS : 0;
    // Every other burst is sent as one call of GrantEach, and then repeated grant by grant.
    const batch = length > 0 && ++this.#burstCount % 2 === 0 ? this.#batchSender() : undefined;
    const burst = Array.from({ length }, () =>
      this.tolerant(() => {
        const other = this.prng.pick(this.ranges);
        const nodeId = this.prng.pick(present);
        const terms = this.prng.pick(["wait", "onlyUnowned"] as const);
        return this.grant(other, nodeId, terms, terms === "wait" ? batch : undefined);
      }),
    );
    await Promise.all([this.grant(range, this.prng.pick(present), kind), ...burst]);
  }

  /** A node hangs: another gets one of its ranges, without waiting for the lease (law 12). */
  async takeFrom(nodeId: string): Promise<void> {
    await this.list();
    const held = this.ranges.filter(({ descriptor }) => descriptor.owner?.nodeId === nodeId);
    const free = held.filter(({ successor }) => successor === undefined);
    const others = this.nodeIds.filter((other) => other !== nodeId);
    if (free.length === 0 || others.length === 0) return;
    await this.grant(this.prng.pick(free), this.prng.pick(others), "now");
  }

  /** Grants whatever nobody owns and the cluster does not place. */
  async grantAll(): Promise<void> {
    await this.list();
    for (const range of this.ranges) {
      if (range.descriptor.owner !== undefined || range.descriptor.keyspace === AUTO) continue;
      await this.tolerant(() => this.grant(range, this.prng.pick(this.nodeIds), "onlyUnowned"));
    }
  }

  async list(): Promise<void> {
    const ranges: RangeRecord[] = [];
    for (const keyspace of this.samples.keyspaces) {
      const page = await this.client.directory.listRanges({ keyspace });
      ranges.push(...page.ranges);
    }
    this.ranges = ranges;
  }

  async grant(
    { descriptor }: RangeRecord,
    nodeId: string,
    grantKind: GrantKind,
    sendInBatch?: AskedGrant["sendInBatch"],
  ): Promise<void> {
    const { rangeId, epoch, descriptorRevision } = descriptor;
    const expected = { expectedEpoch: epoch, expectedDescriptorRevision: descriptorRevision };
    const item: GrantItem = { rangeId, nodeId, incarnation: undefined, ...expected };
    const operation: Operation = {
      client: this.name,
      kind: "grant",
      startedAt: this.world.clock.nowMs(),
      endedAt: Number.POSITIVE_INFINITY,
      rangeId,
      nodeId,
      ...expected,
      isImmediate: grantKind === "now",
      outcome: { kind: "unknown" },
    };
    const end = this.world.operations.begin(operation);
    const outcome = await this.#submit(item, grantKind, sendInBatch);
    const endedAt = outcome?.kind === "unknown" ? operation.endedAt : this.world.clock.nowMs();
    end(outcome && { ...operation, endedAt, outcome });
    this.world.trace.say(`${this.name}: ${rangeId} to ${nodeId}: ${outcome?.kind ?? "no effect"}`);
  }

  /** Gathers the grants whose ids were made from one revision at one instant. */
  #batchSender(): AskedGrant["sendInBatch"] {
    const open = new Map<string, { grants: SingleGrant[]; sent: Promise<unknown> }>();
    return ({ sequence, ...ids }, item) => {
      const key = `${ids.seenRevision} ${this.world.clock.nowMs()}`;
      const known = open.get(key);
      if (known?.grants.push({ sequence, item })) return known.sent;
      const grants = [{ sequence, item }];
      const request = { ...ids, group: SHARD, grants, onlyUnowned: false, handOver: false };
      const sent = Promise.resolve().then(() => {
        open.delete(key);
        return this.client.ownership
          .grantEach(request, { deadlineMs: IMPATIENT_MS })
          .catch(ignoreFailure);
      });
      open.set(key, { grants, sent });
      return sent;
    };
  }

  #submit(
    item: GrantItem,
    grantKind: GrantKind,
    sendInBatch: AskedGrant["sendInBatch"],
  ): Promise<GrantOutcome | undefined> {
    const { trace } = this.world;
    return askGrant({
      client: this.client,
      group: SHARD,
      item,
      onlyUnowned: grantKind === "onlyUnowned",
      handOver: grantKind === "handOver",
      nowWhy: grantKind === "now" ? "it hangs" : undefined,
      firstMs: () => (this.prng.chance(0.5) ? IMPATIENT_MS : PATIENT_MS),
      resolveMs: RESOLVE_MS,
      sendInBatch,
      onUnknown: () => trace.count("unknownOutcomes"),
      onResolved: () => trace.count("outcomesResolved"),
    });
  }

  async #update(keyspace: string): Promise<void> {
    const leaseDurationMs = this.prng.pick(LEASES_MS);
    const terms = { leaseDurationMs, renewIntervalMs: leaseDurationMs / 3 };
    await this.client.keyspaces.updateKeyspace({ keyspace, ...terms });
    this.world.trace.count("keyspaceUpdates");
  }

  async #withdraw({ descriptor }: RangeRecord): Promise<void> {
    const { rangeId, epoch, descriptorRevision } = descriptor;
    const expected = { expectedEpoch: epoch, expectedDescriptorRevision: descriptorRevision };
    await this.client.ownership.withdrawSuccessor({ group: SHARD, rangeId, ...expected });
  }
}
