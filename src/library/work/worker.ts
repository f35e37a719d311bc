/**
 * A worker: a node without an address that runs one function for each range of a keyspace that it
 * owns. It takes part in a storage node's ranges.
 */

import { EventEmitter } from "node:events";
import type { Key } from "../../common/base/key.ts";
import type { Descriptor, KeyspaceRecord } from "../../common/wire/api.ts";
import type { BoundsDecision, DecideBounds } from "../fence/group/wishes.ts";
import type { OwnedRange } from "../fence/participant.ts";
import type { Host } from "../host/host.ts";
import { drainTimesOf } from "../node/join-options.ts";
import type { LeaveResult } from "../node/ranges/failed-flushes.ts";
import type { IncomingEvents, NodeEvents } from "../node/ranges/participants.ts";
import { type NodeInsides, StorageNode } from "../join/storage-node.ts";
import { outsideSpans } from "../observe/tracing.ts";
import { Runs, type RunsParts, type WorkFunction } from "./runs.ts";
import type { WorkOptions } from "../join/work-options.ts";
import { shownError } from "../observe/shown-error.ts";
import { isName } from "../../common/wire/limits.ts";

/** Returned by `cadastre.work`. */
export class Worker extends EventEmitter<Pick<NodeEvents, "warning" | "stopped"> & IncomingEvents> {
  /** Its type leaves out `incoming`, so that programs which do not know that event compile. */
  declare eventNames: () => ("warning" | "stopped")[];
  readonly id: string;
  readonly keyspace: string;
  readonly #node: StorageNode;

  private constructor(node: StorageNode, keyspace: string, { log, onUnheardFailure }: Host) {
    super();
    this.id = node.id;
    this.keyspace = keyspace;
    this.#node = node;
    const incomingListeners = () => this.rawListeners("incoming").map((one) => one.bind(this));
    StorageNode.add(node, () => ({ incomingListeners }));
    StorageNode.reportListenersOf(node, this);
    node.on("warning", (error) => {
      if (!this.emit("warning", error) && log === undefined) process.emitWarning(shownError(error));
    });
    node.on("stopped", (error) => {
      if (this.emit("stopped", error) || error === undefined) return;
      node.emit("warning", error);
      onUnheardFailure?.();
    });
  }

  /** See `Cadastre.work`. */
  static async start(
    host: Host,
    { keyspace, options, work }: { keyspace: string; work: WorkFunction; options: WorkOptions },
    onStopped: () => void,
  ): Promise<Worker> {
    if (!isName(keyspace) || typeof work !== "function") {
      throw new TypeError(
        'call work with a keyspace and a function, as in work("jobs", run, { id })',
      );
    }
    // A worker has no requests, so a `drainMs` that it is given is the time for its function.
    const { drainMs, releaseMs } = drainTimesOf(options);
    const limitMs = options.drainMs === undefined ? releaseMs : drainMs;
    let keyspaces: NodeInsides["keyspaces"] | undefined;
    const byDefault: DecideBounds = ({ range }) =>
      range.keyspace === keyspace ? keepPartitions(keyspaces?.get(keyspace)) : { kind: "agreed" };
    const { decideBounds = byDefault } = options;
    const own = { address: "", keyspaces: [keyspace], reportLoad: false, decideBounds };
    const joined = { ...options, ...own };
    const node = await StorageNode.join(host, joined, onStopped, (made, insides) => {
      keyspaces = insides.keyspaces;
      return attachRuns(host, { keyspace, work, releaseMs: limitMs }, made, insides);
    });
    return new Worker(node, keyspace, host);
  }

  /** The ranges that this worker owns now. */
  ranges(): OwnedRange[] {
    return this.#node.ranges().filter(({ keyspace }) => keyspace === this.keyspace);
  }

  /** Whether this worker holds the lease on the key's range now. */
  owns(key: Key): boolean {
    return this.#node.owns(this.keyspace, key);
  }

  /** Stops every call, waits for it, and hands its range to another worker. */
  leave(options?: { readonly timeoutMs?: number | undefined }): Promise<LeaveResult & void> {
    return this.#node.leave(options);
  }

  /** Aborts every call and tells nobody, as a crash would. */
  abandon(): Promise<void> {
    return this.#node.abandon();
  }
}

/** One split or merge would end the numbering of all the keyspace's partitions. */
function keepPartitions(record: KeyspaceRecord | undefined): BoundsDecision {
  const isKnown = record !== undefined && record.uncounted !== true;
  if (isKnown && record.partitions === undefined) return { kind: "agreed" };
  const why =
    "workers keep their partitions, whose numbers a split or merge would end; if the function " +
    'selects its work by range.span, give work decideBounds: () => ({ kind: "agreed" })';
  return { kind: "refused", why };
}

/** Returns a function that waits for the calls that have been told to stop. */
function attachRuns(
  { clock, timers }: Host,
  { work, ...terms }: Pick<RunsParts, "keyspace" | "releaseMs" | "work">,
  node: StorageNode,
  { keyspaces, ranges, warn }: NodeInsides,
): () => Promise<void> {
  const runs = new Runs({
    work: (context) => outsideSpans(() => work(context)),
    clock,
    timers,
    ...terms,
    warn,
    numberingOf: async (range, stopping) => {
      await keyspaces.whenFresh();
      // Work must not start without its number merely because a shard of the keyspace is silent.
      while (keyspaces.get(range.keyspace)?.uncounted === true && !stopping.aborted) {
        await keyspaces.refreshLater();
      }
      const record = keyspaces.get(range.keyspace);
      const partition = record && partitionOf(record, range);
      const partitions = record?.partitions;
      if (partition === undefined || partitions === undefined) return undefined;
      return { partition, partitions };
    },
    mayStart: ({ keyspace, rangeId, span }) =>
      node.seat.isHeld(keyspace, span.startKey) && ranges.inUse(rangeId)?.status.closedCount === 0,
    onFailure: (range, failure) => {
      const entry = ranges.inUse(range.rangeId);
      if (entry?.range !== range || entry.status.failure === failure) return;
      entry.update({ failure });
      ranges.review(entry);
    },
    onReshaped: () => keyspaces.refresh(),
  });
  ranges.add(runs);
  return () => runs.whenIdle();
}

// Partition numbers. While a keyspace has its first boundaries, each range's id ends in its number.

/**
 * A range's number, from 0 in key order, or undefined once ranges of the keyspace were split or
 * merged. With a record from before that change, the left side keeps its number and the right side
 * has none, so two ranges never share one.
 */
export function partitionOf(
  { partitions = 0 }: Pick<KeyspaceRecord, "partitions">,
  { rangeId, span }: Pick<Descriptor, "rangeId" | "span">,
): number | undefined {
  const ordinal = Number(rangeId.slice(rangeId.lastIndexOf(".") + 1));
  const isSplitOff = ordinal === 0 && span.startKey.length > 0;
  return ordinal < partitions && !isSplitOff ? ordinal : undefined;
}
