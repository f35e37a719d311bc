/**
 * Connects a store's mover to a joining node. The mover's records and its port are needed before
 * the node registers, and the mover itself needs the seat, so this happens in two steps.
 */

import type { NodeData } from "../../fence/stores/node-data.ts";
import type { NodeLineage } from "../../fence/lineage/node-lineage.ts";
import type { StoreSteps } from "../../fence/lineage/store-steps.ts";
import type { OwnMeasures } from "../../fence/load/own-measures.ts";
import type { BoundsDecision, WishedBounds } from "../../fence/group/wishes.ts";
import { DRAIN_MS, type Seat } from "../../fence/seat.ts";
import type { SeatEvent } from "../../fence/seat-events.ts";
import type { SeatOptions } from "../../fence/seat-options.ts";
import type { GroupId } from "../../../common/base/brands.ts";
import { defined } from "../../../common/base/assert.ts";
import { limited } from "../../client/wait.ts";
import { REPLY, toFrame } from "../../replication/messages.ts";
import { Mover } from "../../replication/mover.ts";
import { type OpenStore, openStore } from "../../replication/store/open-store.ts";
import { readCleanStop } from "../../replication/store/positions.ts";
import { judgeGrant, withCopies } from "../../replication/store/vouching.ts";
import { TlsError } from "../../../common/tls/read-text.ts";
import type { Host } from "../../host/host.ts";
import type { JoinOptions } from "../join-options.ts";
import type { KnownKeyspaces } from "../known-keyspaces.ts";
import type { RangeLife } from "../life/range-life.ts";
import { MovingRanges } from "./moving-ranges.ts";
import { certificateProblem, transferAddressesOf } from "./transfer-port.ts";
import { WRITE_FENCES, WriteFence } from "./write-fence.ts";
import type { PlainCount } from "../../../common/tls/plain-connections.ts";

const COPY_TIMEOUT_MS = 2_000;

/** What the request path uses of a node with a mover. */
export interface Moving {
  readonly mover: Mover;
  readonly ranges: MovingRanges;
}

export interface MoverAttachment {
  readonly seatOptions: Pick<SeatOptions, "epochs" | "copies" | "decideBounds">;
  /** The connections that the transfer port has admitted without TLS. */
  readonly plain: PlainCount | undefined;
  onEvent(event: SeatEvent): void;
  start(seat: Seat, warn: (error: unknown) => void): Moving;
  /** Tells the owners of this node's copies that it has stopped. */
  sayLeaving(): Promise<void>;
  /** Resolves when the mover no longer writes to the store. `isClean`: the node has left. */
  close(isClean: boolean): Promise<void>;
}

interface Parts {
  readonly host: Host;
  readonly data: NodeData;
  readonly keyspaces: KnownKeyspaces;
  readonly life: RangeLife;
  readonly lineage: NodeLineage | undefined;
  readonly measures: OwnMeasures | undefined;
  readonly stopped: AbortSignal;
}

/** undefined: the node has no mover. */
export async function attachMover(
  options: JoinOptions,
  parts: Parts,
): Promise<MoverAttachment | undefined> {
  const { host, keyspaces, life, lineage, measures, stopped } = parts;
  const { copyTimeoutMs = COPY_TIMEOUT_MS, id, mover: store } = options;
  if (store === undefined) return undefined;
  const { client, clock, timers } = host;
  const { advertised, bound } = await checkedAddresses(host, options);
  const { opened, resumeCleanStop, steps } = await openOwnStore(store, options, parts);
  const ranges = new MovingRanges(host, id);
  let mover: Mover | undefined;
  let groups: readonly GroupId[] = [];
  const endpoint = await host.openTransfer(
    advertised,
    async (frame, callerId) =>
      mover?.serve(frame, callerId) ?? toFrame(REPLY, { kind: "refused", why: "it is starting" }),
    bound,
    (pass) => mover?.archives.passes.termsOf(pass) ?? Promise.reject(new Error("it is starting")),
  );
  return {
    plain: endpoint.plain,
    seatOptions: {
      epochs: withCopies(opened),
      decideBounds: (wished) => decideBounds(wished, life, mover, options),
      copies: {
        announce: (group) => defined(mover, "no range is granted yet").announce(group),
        prepare: async (group, records) => mover?.prepare(group, records),
        objectTo: (group, records) => mover?.objectTo(group, records),
        provenEpoch: (record) => judgeGrant(opened, record),
        onRecord: (record) => mover?.onRecord(record),
        handOver: async (record, ask) => {
          const syncing = mover?.handlers.syncing(record.descriptor);
          if (syncing !== undefined) await limited(syncing, timers, copyTimeoutMs, stopped);
          return defined(mover, "no range is held yet").handOver(record, ask);
        },
      },
    },
    onEvent: (event) => {
      if (event.kind === "registered") {
        groups = event.groups;
        resumeCleanStop(event.incarnation, event.predecessor);
      }
      mover?.onEvent(event);
      ranges.onEvent(event);
    },
    start: (seat, warn) => {
      const problem = host.tls && certificateProblem(host.tls, id);
      if (problem !== undefined) warn(new TlsError(problem));
      const { vacate } = life;
      const world = { client, clock, timers, stopped, warn, endpoint, copyTimeoutMs, vacate };
      const onReady = (): void => life.queue.wake();
      const node = { seat, ranges: life.ranges, keyspaces, onReady, measures, ownStore: store };
      mover = new Mover({ ...world, ...opened, ...node, lineage, steps });
      life.ranges.add(mover.owned);
      WRITE_FENCES.set(store, new WriteFence({ ...world, ...opened, mover, life, keyspaces }));
      mover.start(groups);
      return { mover, ranges };
    },
    sayLeaving: async () => mover?.sayLeaving(),
    close: async (isClean) => {
      await endpoint.close();
      await opened.holdings.whenIdle();
      if (isClean) await mover?.positions?.stop();
    },
  };
}

async function checkedAddresses(
  { checkTransferAddress }: Host,
  options: JoinOptions,
): Promise<Record<"bound" | "advertised", string>> {
  const { advertised, bound } = transferAddressesOf(options);
  return { advertised, bound: (await checkTransferAddress?.(bound, options)) ?? bound };
}

interface OwnStore {
  readonly opened: OpenStore;
  readonly steps: StoreSteps | undefined;
  readonly resumeCleanStop: Awaited<ReturnType<typeof readCleanStop>>;
}

/** Compares the store with what the data directory and the cluster know of it. */
async function openOwnStore(
  store: OpenStore["store"],
  { epochs, id }: JoinOptions,
  { data, host, keyspaces, lineage }: Parts,
): Promise<OwnStore> {
  const isLocal = (name: string): boolean => keyspaces.get(name)?.dataKind === "local";
  const steps = lineage?.storeSteps;
  const isStoreOlder = steps?.isStoreOlder;
  const user = { nodeId: id, data, epochs: epochs ?? data, isLocal, isStoreOlder };
  const opened = await openStore(store, user, host.clock, host.moverLimits);
  if (opened.identity.kind !== "own") await steps?.onOtherStore();
  return { opened, steps, resumeCleanStop: await readCleanStop(opened, steps?.logged) };
}

async function decideBounds(
  wished: WishedBounds,
  life: RangeLife,
  mover: Mover | undefined,
  { drainMs = DRAIN_MS }: JoinOptions,
): Promise<BoundsDecision> {
  const decision = await life.decideBounds(wished);
  if (decision.kind === "refused" || wished.splitKey === undefined) return decision;
  const isPrepared = await mover?.prepareSplit(wished.range.rangeId, drainMs);
  const why = "its writes did not finish and reach the replicas in time; try it again";
  return isPrepared === false ? { kind: "refused", why } : decision;
}
