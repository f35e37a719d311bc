/**
 * The check that the ready store makes as a write joins its batch (law 38). A write to keys that
 * the node does not own would reach no other copy, and a part of a write could be lost alone.
 *
 * From the check until the tail has read it, the write counts as a running handler. So the range is
 * neither handed over without it, nor overwritten by its next owner before it.
 */

import type { Bytes } from "../../../common/base/bytes.ts";
import { STATE_REPLICAS } from "../../../common/base/keyspace-settings.ts";
import { spanContains } from "../../../common/base/span.ts";
import { commandLine } from "../../../common/base/text/command-line.ts";
import type { Clock } from "../../client/ports.ts";
import { StrayWrite, strayKeyOf } from "../../replication/handlers.ts";
import type { Holdings } from "../../replication/holdings/holdings.ts";
import type { Mover } from "../../replication/mover.ts";
import type { ReplicatedRange } from "../../replication/owner/replicated-range.ts";
import type { KeyRange } from "../../replication/range-mover.ts";
import type { KnownKeyspaces } from "../known-keyspaces.ts";
import type { RangeLife } from "../life/range-life.ts";
import { Rejection } from "../../request/context.ts";
import type { Writer } from "../writer.ts";

/** By store: the fence of the node that has last joined with it as its mover. */
export const WRITE_FENCES: WeakMap<object, WriteFence> = new WeakMap();

export interface Write {
  readonly namespace: string;
  /** Those of its entries and of its receipt. */
  readonly keys: readonly Bytes[];
  /** Empty for a change without a receipt, such as a worker's. */
  readonly writers: readonly Writer[];
}

export interface WriteFenceParts {
  readonly mover: Pick<Mover, "handlers" | "owned">;
  readonly holdings: Holdings;
  readonly life: Pick<RangeLife, "owns">;
  readonly keyspaces: Pick<KnownKeyspaces, "get" | "refreshLater">;
  readonly clock: Clock;
  readonly stopped: AbortSignal;
}

export class WriteFence {
  readonly #with: WriteFenceParts;
  /** When the last write without a writer was let through. Any running handler may have made it. */
  #anonymousAtMs = -Infinity;

  constructor(parts: WriteFenceParts) {
    this.#with = parts;
  }

  get keyspaces(): WriteFenceParts["keyspaces"] {
    return this.#with.keyspaces;
  }

  /**
   * Set while the node is taking one of the write's ranges over. An `acquired` listener may run
   * before that has ended, and a write from before the claim would not count as this owner's.
   */
  preparation({ keys, namespace }: Write): Promise<unknown> | undefined {
    for (const key of keys) {
      const replicated = this.#replicatedAt(namespace, key);
      if (replicated?.isReady === false) return replicated.started;
    }
    return undefined;
  }

  /** Throws to refuse the write. `synced` resolves when the write's batch has ended in any way. */
  admit(write: Write, synced: Promise<unknown>): void {
    const { clock, holdings, mover, stopped } = this.#with;
    const { keys, namespace, writers } = write;
    // The library copies nothing of these keys: they are being preloaded, or of no keyspace.
    const isUnknown = keys.every((key) => holdings.at(namespace, key) === undefined);
    if (isUnknown && !holdings.wasErased(namespace)) return;
    if (stopped.aborted) {
      // The next start reads the log, but only for the spans that were owned last.
      if (keys.every((key) => holdings.at(namespace, key)?.since !== undefined)) return;
      throw lostLease();
    }
    const ranges = this.#rangesOf(write);
    if (writers.length === 0) this.#anonymousAtMs = clock.nowMs();
    mover.handlers.track(ranges, synced);
  }

  /** The owned ranges that the write goes to. */
  #rangesOf({ keys, namespace, writers }: Write): KeyRange[] {
    const { keyspaces } = this.#with;
    const contexts = contextsOf(writers);
    const admitted = contexts.map((one) => one.fenceToken);
    const stray = writers.length === 0 ? undefined : strayKeyOf(keys, admitted);
    if (stray !== undefined) {
      const hasWritten = writers.some(
        (one) => one.hasWritten || one.startMs <= this.#anonymousAtMs,
      );
      throw StrayWrite.of(stray, hasWritten);
    }
    const ranges: KeyRange[] = [];
    let unowned: Bytes | undefined;
    // After the number of replicas was lowered, the surplus copies remain for a while.
    let hasFellows = false;
    for (const key of keys) {
      if (ranges.some(({ span }) => spanContains(span, key))) continue;
      const replicated = this.#replicatedAt(namespace, key);
      const range = replicated?.writableAround(key);
      if (replicated && range && this.#isWritable(replicated, key, writers)) ranges.push(range);
      else unowned = key;
      hasFellows ||= (replicated?.members.fellows.length ?? 0) > 0;
    }
    const [first, second] = ranges;
    const isReplicated = hasFellows || (keyspaces.get(first?.keyspace ?? "")?.replicas ?? 1) > 1;
    const parted = unowned ?? (isReplicated ? second?.span.startKey : undefined);
    if (parted === undefined) return ranges;
    if (first !== undefined && writers.length === 0) {
      const message =
        "the change has keys in several ranges, and a failover or a move could keep part of it; " +
        "write each range separately";
      throw new StrayWrite(message);
    }
    if (first === undefined && writers.length === 0) {
      const remedy = "write before join, or in an acquired or releasing listener";
      throw new Rejection(
        "UNCERTAIN",
        `this node has no lease on the keys, so the write was not made; ${remedy}`,
      );
    }
    if (first === undefined) throw lostLease();
    throw new Rejection("UNCERTAIN", "the range was split before the write; repeat the operation");
  }

  #isWritable(replicated: ReplicatedRange, key: Bytes, writers: readonly Writer[]): boolean {
    const { holdings, life } = this.#with;
    const { keyspace, namespace } = replicated.range;
    if (!replicated.isReady && holdings.at(namespace, key)?.since === undefined) return false;
    const contexts = contextsOf(writers);
    // The store has checked the lease on a request's own keys. After a split, that says nothing of
    // the other half, which may have been away and come back.
    if (contexts.some(({ position }) => spanContains(replicated.span, position))) return true;
    const { epoch } = replicated.descriptor;
    const isSameEpoch = contexts.some(({ fenceToken }) => fenceToken.epoch === epoch);
    return (isSameEpoch || writers.length === 0) && life.owns(keyspace, key);
  }

  #replicatedAt(namespace: string, key: Bytes): ReplicatedRange | undefined {
    const replicated = this.#with.mover.owned.at(keyspaceOf(namespace), key);
    return replicated?.hasEnded === false && replicated.range.namespace === namespace
      ? replicated
      : undefined;
  }
}

/** Throws to refuse a write as it joins its batch. `synced` is as in `WriteFence.admit`. */
export function fenceWrite(
  write: Write,
  fence: WriteFence | undefined,
  synced: Promise<unknown>,
): void {
  if (write.writers.some(({ admission }) => !admission.assertStillHeld().ok)) throw lostLease();
  checkKeyspace(write, fence);
  fence?.admit(write, synced);
}

/** Throws if the keyspace could lose the write, and nobody has agreed to that (laws 55 and 57). */
function checkKeyspace({ namespace, writers }: Write, fence: WriteFence | undefined): void {
  const name = keyspaceOf(namespace);
  const keyspaces = (writers[0] ?? fence)?.keyspaces;
  const { dataKind = "local", replicasUnstated = false } = keyspaces?.get(name) ?? {};
  if (dataKind === "local" && !replicasUnstated) return;
  // Nothing tells a node that an update has stated the replicas.
  if (replicasUnstated) void keyspaces?.refreshLater();
  const why = replicasUnstated ? unstatedText(name) : notLocalText(name, dataKind);
  const message = `the store takes no write to keyspace ${name}, because ${why}`;
  // INVALID tells the client that nothing was applied.
  throw writers.some((one) => one.hasWritten)
    ? new Error(message)
    : new Rejection("INVALID", message);
}

function unstatedText(name: string): string {
  const update = commandLine("keyspace update", [name], { replicas: STATE_REPLICAS });
  return (
    "it was created without the option replicas, so one lost disk would lose its data; run " +
    `\`${update}\`, or accept one copy with --replicas 1`
  );
}

function notLocalText(name: string, dataKind: string): string {
  return (
    `its data is "${dataKind}", so its ranges move without their keys; use a keyspace with ` +
    'data "local", and bring the stored keys along with ' +
    `\`${commandLine("data export", [name], { to: "FOLDER" })}\` and \`data import\``
  );
}

/** A store's own calls would bypass the keys' turns and versions, and misread their entries. */
export function checkNoState(store: object, namespace: string): void {
  const name = keyspaceOf(namespace);
  if (WRITE_FENCES.get(store)?.keyspaces.get(name)?.hasState !== true) return;
  throw new Error(
    `keyspace ${name} has state, so the store's own calls cannot be used in it; use context.state`,
  );
}

function keyspaceOf(namespace: string): string {
  const floorAt = namespace.indexOf("@");
  return floorAt < 0 ? namespace : namespace.slice(0, floorAt);
}

/** Nearly every write has one writer, and `flatMap` is slow. */
function contextsOf(writers: readonly Writer[]): Writer["contexts"] {
  const only = writers.length === 1 ? writers[0] : undefined;
  return only?.contexts ?? writers.flatMap(({ contexts }) => contexts);
}

export function lostLease(): Rejection {
  const message =
    "this node has lost the lease on the keys, so the write was not made; send it to their owner";
  return new Rejection("UNCERTAIN", message);
}
