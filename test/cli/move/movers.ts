// Storage nodes that speak the cluster's side of the move protocol through real node handles. They
// carry no data, only the record of which spans they would hold.
import type { Epoch, GroupId, Revision } from "../../../src/common/base/brands.ts";
import { type Seat, takeSeat } from "../../../src/library/fence/seat.ts";
import type { SeatOptions } from "../../../src/library/fence/seat-options.ts";
import type * as api from "../../../src/common/wire/api.ts";
import { pass } from "../../kit/virtual/time.ts";
import { there } from "../../kit/there.ts";
import { Operator } from "../placement/operator.ts";

const group = 1 as GroupId;
const TURN_MS = 200;

interface Process {
  readonly seat: Seat;
  readonly options: SeatOptions;
}

/** A node whose id starts with "old" has no mover. */
export class Movers {
  readonly operator: Operator = new Operator((options) => this.#start(options));
  /** While it is set, copies report this and never catch up. */
  slow: ((turn: number) => Pick<api.CopyReport, "event" | "progress">) | undefined;
  /** Called just before a source confirms H. */
  onCutover: (() => Promise<void>) | undefined;
  /** For nodes that start afterwards. */
  reportsLoad = false;
  /** Further nodes that start without a mover. */
  readonly without = new Set<string>();
  /** While it is set, no write waits for a dead replica, so owners report none as failed. */
  isIdle = false;
  /** Running nodes whose copies every owner reports as failed. */
  readonly deaf = new Set<string>();
  /** By node id: what it says at its check-ins, and finds in a check. */
  readonly says = new Map<string, Partial<api.CheckInRequest>>();
  readonly finds = new Map<string, api.ReportHoldingsRequest["findings"]>();
  /** Check-ins that pass before the nodes finish a check of the data. */
  comparingTurns = 0;
  readonly #running = new Map<string, Process>();
  readonly #disks = new Map<string, Map<string, api.Holding>>();
  #turn = 0;

  /** By range id. */
  disk(nodeId: string): Map<string, api.Holding> {
    const disk = this.#disks.get(nodeId) ?? new Map<string, api.Holding>();
    this.#disks.set(nodeId, disk);
    return disk;
  }

  /** "a" or "a@zone". */
  async start(...nodes: string[]): Promise<void> {
    for (const [id = "", zone] of nodes.map((node) => node.split("@"))) {
      if (this.#disks.has(id)) await this.operator.stopNode(id);
      await this.operator.startNode(id, ...(zone === undefined ? [] : ["--zone", zone]));
    }
  }

  async kill(nodeId: string): Promise<void> {
    const { seat } = there(this.#running.get(nodeId));
    this.#running.delete(nodeId);
    await seat.close({ release: false });
  }

  /** The owner asks that the other node takes over all its ranges. */
  stepDown(ownerId: string, toNodeId: string): void {
    const process = there(this.#running.get(ownerId));
    for (const { rangeId } of process.seat.holds()) {
      const record = there(process.seat.recordOf(rangeId));
      void this.#report(process, record, toNodeId, { event: "stepDown", why: "it is behind" });
    }
  }

  /** The nodes whose guards admit the key. */
  admitting(key: string): string[] {
    return [...this.#running].filter(([, { seat }]) => seat.isHeld("kv", key)).map(([id]) => id);
  }

  /** The key's owner admits so many requests for it. */
  serve(key: string, count: number): void {
    for (const { seat } of this.#running.values()) {
      for (const { epoch } of seat.holds()) {
        for (let left = count; left > 0; left--) {
          const admitted = seat.guard({ keyspace: "kv", key, epoch });
          if (!admitted.ok) break;
          admitted.value.finish();
          if (left === 1) return;
        }
      }
    }
  }

  /** For each range of kv: its owner, a colon, and its in-sync copies in alphabetical order. */
  async layout(): Promise<string[]> {
    type Ranges = { ranges: Pick<api.Descriptor, "owner" | "replicas">[] };
    const { ranges } = await this.operator.json<Ranges>("range list kv");
    return ranges.map(({ owner, replicas }) => {
      const ids = replicas.filter(({ inSync }) => inSync).map(({ nodeId }) => nodeId);
      return `${owner?.nodeId ?? "-"}:${ids.toSorted((a, b) => a.localeCompare(b)).join("")}`;
    });
  }

  async #start(options: SeatOptions): Promise<Seat> {
    if (options.nodeId.startsWith("old") || this.without.has(options.nodeId))
      return await takeSeat(options);
    const handOver: NonNullable<SeatOptions["copies"]>["handOver"] = async (record, ask) => {
      const { epoch } = record.descriptor;
      await this.onCutover?.();
      const { refused, header } = await this.#report(process, record, ask.successorId, {
        event: "confirmed",
        position: { epoch, offset: 1 },
        handOverRevision: ask.revision,
        incarnation: there(record.successor).incarnation,
      });
      return {
        became: refused[0] === undefined ? "handedOver" : "kept",
        revision: header.revision,
      };
    };
    const announce = async (): Promise<void> => {
      await options.client.moves.checkIn(this.#checkInOf(seat, []));
    };
    const seat: Seat = await takeSeat({
      ...options,
      reportLoad: this.reportsLoad,
      copies: { announce, onRecord: () => {}, handOver },
    });
    const process = { seat, options };
    this.#running.set(options.nodeId, process);
    void this.#run(process);
    return seat;
  }

  async #run(process: Process): Promise<void> {
    const { seat, options } = process;
    let deleted: readonly api.DeletionRef[] = [];
    while (this.#running.get(seat.nodeId) === process) {
      await pass(options.timers, TURN_MS);
      try {
        for (const { rangeId } of seat.holds()) await this.#feed(process, seat.recordOf(rangeId));
        deleted = await this.#checkIn(process, deleted);
      } catch {
        // The session is not open yet, or the process has ended.
      }
    }
  }

  async #checkIn(
    { seat, options }: Process,
    deleted: readonly api.DeletionRef[],
  ): Promise<readonly api.DeletionRef[]> {
    const { moves } = options.client;
    const owner = { nodeId: seat.nodeId, incarnation: seat.incarnation };
    const disk = this.disk(seat.nodeId);
    const { checkId, checksData, deletions } = await moves.checkIn(this.#checkInOf(seat, deleted));
    for (const { rangeId } of deletions) disk.delete(rangeId);
    if (deletions.some(({ isPurge }) => isPurge === true)) disk.clear();
    const holdings = [...disk.values()];
    if (checkId === 0 || (checksData === true && this.comparingTurns-- > 0)) return deletions;
    const found = this.finds.get(seat.nodeId);
    const findings = found?.filter(({ kind }) => checksData === true || kind === "keptCopy");
    await moves.reportHoldings({ owner, group, checkId, holdings, findings });
    return deletions;
  }

  #checkInOf(
    { incarnation, nodeId }: Seat,
    deleted: readonly api.DeletionRef[],
  ): api.CheckInRequest {
    const owner = { nodeId, incarnation };
    return { owner, group, address: "x:1", deleted, protocol: 2, ...this.says.get(nodeId) };
  }

  async #feed(process: Process, record: api.RangeRecord | undefined): Promise<void> {
    if (record === undefined) return;
    const { epoch, keyspace, rangeId, replicas, span } = record.descriptor;
    const own = this.disk(process.seat.nodeId);
    if ((own.get(rangeId)?.epoch ?? (0 as Epoch)) < epoch)
      own.set(rangeId, { keyspace, span, epoch });
    for (const { inSync, nodeId } of replicas) {
      const receiver = this.#running.get(nodeId);
      if (receiver === undefined && (!inSync || this.isIdle)) continue;
      if (receiver === undefined || this.deaf.has(nodeId)) {
        await this.#report(process, record, nodeId, { event: "failed", why: "no connection" });
      } else if (!inSync && this.slow !== undefined) {
        await this.#report(process, record, nodeId, this.slow(++this.#turn));
      } else if (!inSync) {
        await receiver.options.epochs.remember([{ keyspace, span, epoch }]);
        this.disk(nodeId).set(rangeId, { keyspace, span, epoch });
        await this.#report(process, record, nodeId, { event: "caughtUp" });
      }
    }
  }

  #report(
    { seat: { incarnation, nodeId: ownerId }, options }: Process,
    { descriptor: { epoch, rangeId, replicas } }: api.RangeRecord,
    nodeId: string,
    told: Omit<api.CopyReport, keyof api.CopyRef | "epoch">,
  ): Promise<api.ReportCopiesAnswer> {
    const copyId = replicas.find((copy) => copy.nodeId === nodeId)?.copyId ?? (1 as Revision);
    const reports = [{ rangeId, epoch, nodeId, copyId, ...told }];
    const owner = { nodeId: ownerId, incarnation };
    return options.client.moves.reportCopies({ owner, group, reports });
  }
}
