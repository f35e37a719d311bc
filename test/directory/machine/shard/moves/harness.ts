/** A shard with storage nodes that have movers, driven the way their library drives it. */

import type { Epoch, Incarnation, Revision } from "../../../../../src/common/base/brands.ts";
import type {
  CopyReport,
  StartMove,
} from "../../../../../src/directory/machine/shard/moves/commands.ts";
import { copyOf } from "../../../../../src/directory/machine/shard/moves/copies.ts";
import {
  DEFAULT_MOVE_OPTIONS,
  type MoveRecord,
  type MoverStatus,
} from "../../../../../src/directory/machine/shard/moves/records.ts";
import type { MoveTables } from "../../../../../src/directory/machine/shard/moves/tables.ts";
import { there } from "../../../../kit/there.ts";
import { expectedOf, reasonOf, ShardHarness, type Step } from "../harness.ts";

export class MoveHarness extends ShardHarness {
  /** The nodes that renew while time passes. */
  readonly running = new Set<string>();
  readonly zones = new Map<string, string>();
  /** What nodes say when they check in. undefined: the cluster is at version 3. */
  status: MoverStatus | undefined;
  readonly #incarnations = new Map<string, number>();

  get moves(): MoveTables {
    return this.machine.state.moves;
  }

  incarnationOf(nodeId: string): Incarnation {
    return (this.#incarnations.get(nodeId) ?? 1) as Incarnation;
  }

  /** Starts the node's next process, with proof that the last one is dead. */
  boot(nodeId: string, zone = this.zones.get(nodeId) ?? ""): void {
    this.#incarnations.set(nodeId, (this.#incarnations.get(nodeId) ?? 0) + 1);
    this.zones.set(nodeId, zone);
    this.running.add(nodeId);
    this.apply({
      kind: "openSession",
      nodeId,
      incarnation: this.incarnationOf(nodeId),
      provenSince: 1 as Incarnation,
      addresses: [],
      registration: { dataUuid: `uuid-${nodeId}`, readRevision: 1 as Revision },
    });
    this.checkIn(nodeId);
  }

  /** Reports every deletion that the node was ordered as done. */
  checkIn(nodeId: string, status = this.status): Step {
    const mover = {
      incarnation: this.incarnationOf(nodeId),
      dataUuid: `uuid-${nodeId}`,
      address: `${nodeId}:1`,
      zone: this.zones.get(nodeId) ?? "",
    };
    const deleted = this.moves.deletions.get(nodeId) ?? [];
    return this.apply({ kind: "checkIn", nodeId, mover, status, deleted });
  }

  pass(ms: number): void {
    for (let leftMs = ms; leftMs > 0; leftMs -= 1_000) {
      this.advance(Math.min(leftMs, 1_000));
      for (const id of this.running) this.renew(id, this.revision, this.incarnationOf(id));
    }
  }

  kill(nodeId: string): void {
    this.running.delete(nodeId);
    this.pass(11_000);
  }

  remove(nodeId: string, acceptsDataLoss = false): string {
    const node = { nodeId, incarnation: this.incarnationOf(nodeId), dataUuid: `uuid-${nodeId}` };
    return reasonOf(this.apply({ kind: "fenceNode", ...node, acceptsDataLoss }));
  }

  /** The owner says that it lacks the range's data. */
  lose(rangeId: string): void {
    const { epoch, owner } = this.range(rangeId);
    this.apply({ kind: "reportUntrusted", ...there(owner), ranges: [{ rangeId, epoch }] });
  }

  /** Upgrades the running nodes, and gives the first keyspace this minimum. */
  require(minInSync: number): void {
    this.status = { protocol: 2 };
    for (const nodeId of this.running) this.checkIn(nodeId);
    const terms = { keyspaceId: 1, leaseDurationMs: 3_000, renewIntervalMs: 1_000, minInSync };
    this.apply({ kind: "updateKeyspace", ...terms, recordedRevision: this.revision });
  }

  own(rangeId: string, nodeId: string): void {
    this.grant(rangeId, nodeId);
    this.takeOver(rangeId);
  }

  takeOver(rangeId: string): void {
    const { epoch, owner } = this.range(rangeId);
    this.accept(rangeId, there(owner).nodeId, epoch, there(owner).incarnation);
  }

  start(rangeId: string, toNodeId: string, more: Partial<StartMove> = {}): Step {
    return this.apply({
      kind: "startMove",
      ...expectedOf(this.range(rangeId)),
      toNodeId,
      fromNodeId: undefined,
      addsCopy: false,
      cause: "operator",
      options: DEFAULT_MOVE_OPTIONS,
      ...more,
    });
  }

  /** A report by the present owner about the node's present copy. It is sent when it is called. */
  prepare(rangeId: string, nodeId: string, event: CopyReport["event"], more = {}): () => unknown {
    const record = this.range(rangeId);
    const report: CopyReport = {
      rangeId,
      epoch: record.epoch,
      nodeId,
      copyId: copyOf(record, nodeId)?.copyId ?? (0 as Revision),
      event,
      position: { epoch: record.epoch, offset: 7 },
      progress: undefined,
      handOverRevision: record.handOverRevision,
      incarnation: this.incarnationOf(nodeId),
      why: "the disk is full",
      ...more,
    };
    const { incarnation, nodeId: ownerId } = there(record.owner);
    return () => {
      const command = { nodeId: ownerId, incarnation, reports: [report] };
      const { result } = this.apply({ kind: "reportCopies", ...command });
      return result.kind === "rangesJudged" ? result.outcomes[0]?.refused : result.kind;
    };
  }

  report(rangeId: string, nodeId: string, event: CopyReport["event"], more = {}): unknown {
    return this.prepare(rangeId, nodeId, event, more)();
  }

  replicate(rangeId: string, ...nodeIds: string[]): void {
    for (const nodeId of nodeIds) {
      this.start(rangeId, nodeId, { addsCopy: true, cause: "repair" });
      this.report(rangeId, nodeId, "caughtUp");
    }
  }

  /** Runs a move of the ownership until it is at the step. */
  moveTo(rangeId: string, nodeId: string, step: MoveRecord["step"] = "settle"): MoveRecord {
    const steps = [
      () => this.start(rangeId, nodeId),
      () => this.report(rangeId, nodeId, "copying"),
      () => this.report(rangeId, nodeId, "catchingUp"),
      () => this.report(rangeId, nodeId, "caughtUp"),
      () => this.report(rangeId, nodeId, "confirmed"),
      () => this.takeOver(rangeId),
      () => this.cleanUp(rangeId, DEFAULT_MOVE_OPTIONS.settleMs),
    ];
    for (const next of steps) {
      next();
      const move = this.moves.of(rangeId);
      if (move?.step === step) return move;
    }
    throw new Error(`the move never came to step ${step}`);
  }

  cleanUp(rangeId: string, afterMs = 0, copyCount = 1): void {
    this.pass(afterMs);
    this.apply({ kind: "cleanUp", ranges: [{ rangeId, copyCount }] });
  }

  /** "a b c?": a and b are in sync, and c is not. */
  copies(rangeId: string): string {
    const { replicas } = this.range(rangeId);
    return replicas.map(({ inSync, nodeId }) => `${nodeId}${inSync ? "" : "?"}`).join(" ");
  }

  latest({ moveId }: MoveRecord): MoveRecord {
    return there(this.moves.find(moveId));
  }
}

/** Nodes a to d, and one range with local data that a owns. */
export function ownedRange(): { shard: MoveHarness; rangeId: string; epoch: Epoch } {
  const shard = new MoveHarness();
  const { rangeId } = there(shard.ranges(shard.keyspace("kv"))[0]);
  for (const nodeId of ["a", "b", "c", "d"]) shard.boot(nodeId);
  shard.own(rangeId, "a");
  return { shard, rangeId, epoch: shard.range(rangeId).epoch };
}
