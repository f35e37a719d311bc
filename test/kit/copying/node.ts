/**
 * One process of a storage node that follows all ten rules of heartbeat.proto, and reports what its
 * store holds. The time of each step at its store and the network to its peers are ports.
 */

import type { Epoch } from "../../../src/common/base/brands.ts";
import { type Bytes, bytesToHex } from "../../../src/common/base/bytes.ts";
import { spanContains } from "../../../src/common/base/span.ts";
import type { Beat, BeatAnswer } from "../../../src/common/wire/streams/heartbeat.ts";
import type {
  CopyStatus,
  OutgoingCopy,
  SpanDrop,
  StoredData,
} from "../../../src/common/wire/generated/messages.ts";
import type { HeartbeatNode, HeartbeatNodePorts, HeldRange } from "../heartbeat-node.ts";
import type { CopyingStore, Place, Row } from "./store.ts";

const BATCH_ROWS = 4;

/** What a sender says to a receiver. */
export type CopyMessage = Place & {
  readonly nodeId: string;
  readonly clusterId: string;
  readonly stamp: number;
} & (
    | { readonly kind: "open"; readonly epoch: Epoch }
    | { readonly kind: "rows"; readonly rows: readonly Row[]; readonly batch?: number }
    | { readonly kind: "complete" }
  );

export interface CopyingPorts {
  readonly nodeId: string;
  readonly store: CopyingStore;
  /** Starts the process's Heartbeat, with these ports among its own. */
  readonly launch: (ports: Omit<HeartbeatNodePorts, "nowMs" | "after" | "dial">) => HeartbeatNode;
  readonly identity?: Partial<Beat["node"]>;
  /** Resolves when the store may take its next step. */
  readonly work: (step: "access" | "take" | "drop" | "idle" | CopyMessage["kind"]) => Promise<void>;
  /** Resolves to what the receiver has answered, and to false if it has not. */
  readonly send: (address: string, message: CopyMessage) => Promise<boolean>;
  /** If set, the list of stored spans is sent in pages of so many. */
  readonly pageSpans?: number | undefined;
  /** May change each beat before it is sent. */
  readonly amend?: (beat: Beat) => Beat;
}

interface Sending {
  readonly range: HeldRange;
  /** As in the last update. Its ticket changes when the receiver restarts. */
  copy: OutgoingCopy;
  /** The rows that the receiver lacks, by key. */
  readonly unsent: Map<string, Row>;
  status: CopyStatus;
  isLevel: boolean;
  /** Set when the range is released, and none of its requests is running any more. */
  onComplete?: () => void;
}

export class CopyingNode {
  readonly heartbeat: HeartbeatNode;
  readonly store: CopyingStore;
  readonly #ports: CopyingPorts;
  /** By stamp and place, because two shards may give out the same stamp. */
  readonly #sendings = new Map<string, Sending>();
  readonly #running = new Set<{ readonly keyspace: string; readonly key: Bytes }>();
  readonly #dropping = new Set<string>();
  #dropped: Bytes[] = [];
  #last: BeatAnswer | undefined;
  #lineage: string | undefined;
  #listed: StoredData["spans"] = [];

  constructor(ports: CopyingPorts) {
    const { identity, nodeId, store } = ports;
    this.#ports = ports;
    this.store = store;
    const own = { dataUuid: store.dataUuid, copyAddress: `${nodeId}:2`, reportsStored: true };
    this.heartbeat = ports.launch({
      identity: { nodeId, addresses: [`${nodeId}:1`], ...own, ...identity },
      take: (range) => this.#take(range),
      release: (range) => this.#release(range),
      onAnswer: (answer) => this.#onAnswer(answer),
      amend: (beat) => (ports.amend ?? ((same) => same))(this.#amend(beat)),
    });
  }

  /**
   * Rule 4. It writes the value if there is one, and resolves to what the key holds. A function
   * makes the value from the present one. The empty value deletes the key.
   */
  async access(
    { epoch, key, keyspace }: { keyspace: string; key: Bytes; epoch?: number },
    change?: string | ((found: string) => string),
  ): Promise<{ readonly value: string | undefined } | "rejected" | "uncertain"> {
    const { heartbeat } = this;
    const range = heartbeat.rangeOf(keyspace, key);
    if (!range || !heartbeat.serves(range) || range.epoch !== (epoch ?? range.epoch))
      return "rejected";
    const request = { keyspace, key };
    this.#running.add(request);
    await this.#ports.work("access");
    const found = this.store.access(range, range.epoch, key);
    this.#running.delete(request);
    if (found === false) return "rejected";
    const value = typeof change === "function" ? change(found?.value ?? "") : change;
    if (value !== undefined) this.#write(range, { key, value });
    const now = heartbeat.rangeOf(keyspace, key);
    return now?.epoch === range.epoch && heartbeat.isLeased(now)
      ? { value: value ?? found?.value }
      : "uncertain";
  }

  /** Rule 7. A copy must also send the rows that change while it runs. */
  #write(range: HeldRange, row: Row): void {
    this.store.access(range, range.epoch, row.key, row.value);
    for (const { range: sent, unsent } of this.#sendings.values()) {
      const isSent = sent.keyspace === range.keyspace && spanContains(sent.span, row.key);
      if (isSent) unsent.set(bytesToHex(row.key), row);
    }
  }

  /** Rule 9. */
  async receive(message: CopyMessage): Promise<boolean> {
    await this.#ports.work(message.kind);
    const isMeant =
      message.nodeId === this.#ports.nodeId && message.clusterId === this.#last?.clusterId;
    if (!isMeant || !this.#bind()) return false;
    if (message.kind === "open") return this.store.open(message, message.stamp, message.epoch);
    if (message.kind === "complete") return this.store.complete(message, message.stamp);
    return this.store.receive(message, message.stamp, message.rows, message.batch);
  }

  /** Stores the lineage, which must precede every epoch and stamp. */
  #bind(): boolean {
    if (this.#lineage === undefined && this.store.lineage !== undefined) return false;
    this.store.lineage = this.#lineage;
    this.store.clusterId = this.#last?.clusterId ?? "";
    return true;
  }

  async #take(range: HeldRange): Promise<boolean> {
    do await this.#ports.work("take");
    while (!this.#bind());
    return this.store.take(range, range.epoch, range.mustHoldEpoch);
  }

  /** Rules 5 and 8. If the copy fails, this never resolves, and an update calls the release off. */
  async #release(range: HeldRange): Promise<void> {
    const isBusy = (): boolean =>
      [...this.#running].some(
        ({ key, keyspace }) => keyspace === range.keyspace && spanContains(range.span, key),
      );
    while (isBusy()) await this.#ports.work("idle");
    const sending = range.copy && this.#sendingOf(range, range.copy);
    if (sending !== undefined)
      await new Promise<void>((resolve) => void (sending.onComplete = resolve));
  }

  #onAnswer(answer: BeatAnswer): void {
    this.#last = answer;
    this.#lineage = answer.lineage ?? this.#lineage;
    for (const id of answer.removedPartnerIds ?? []) this.store.partnerIds.delete(id);
    const ordered = this.heartbeat.ranges.flatMap((range) =>
      range.copy ? this.#sendingOf(range, range.copy) : [],
    );
    for (const [name, sending] of this.#sendings)
      if (!ordered.includes(sending)) this.#sendings.delete(name);
    for (const drop of answer.drops ?? []) void this.#drop(drop);
  }

  #sendingOf(range: HeldRange, copy: OutgoingCopy): Sending {
    const name = `${copy.stamp} ${range.keyspace} ${bytesToHex(range.span.startKey)}`;
    let sending = this.#sendings.get(name);
    if (sending !== undefined) {
      sending.copy = copy;
      sending.status = { ...sending.status, ticket: copy.ticket };
      return sending;
    }
    const unsent = new Map(this.store.rows(range).map((row) => [bytesToHex(row.key), row]));
    const status = {
      ticket: copy.ticket,
      copiedBytes: 0,
      totalBytes: bytesOf([...unsent.values()]),
    };
    sending = { range, copy, unsent, status, isLevel: false };
    this.#sendings.set(name, sending);
    void this.#send(sending, () => this.#sendings.get(name) === sending);
    return sending;
  }

  /** Rules 7 and 8. A message without an answer may still arrive, so it ends the copy. */
  async #send(sending: Sending, isOrdered: () => boolean): Promise<void> {
    const { copy, range, unsent } = sending;
    const { epoch, epochFloor, keyspace, span } = range;
    const clusterId = this.#last?.clusterId ?? "";
    const head = { keyspace, epochFloor, span, clusterId, nodeId: copy.nodeId, stamp: copy.stamp };
    const send = (message: CopyMessage) => this.#ports.send(copy.address, message);
    this.store.partnerIds.add(copy.nodeId);
    let batch = 0;
    let isSound = await send({ ...head, kind: "open", epoch });
    while (isSound && isOrdered() && (unsent.size > 0 || sending.onComplete === undefined)) {
      const rows = [...unsent.values()].slice(0, BATCH_ROWS);
      for (const { key } of rows) unsent.delete(bytesToHex(key));
      if (rows.length === 0) await this.#ports.work("idle");
      else isSound = await send({ ...head, kind: "rows", rows, batch: ++batch });
      const copiedBytes = (sending.status.copiedBytes ?? 0) + bytesOf(rows);
      const isCatchingUp = copiedBytes >= sending.status.totalBytes;
      const backlogBytes = isCatchingUp ? bytesOf([...unsent.values()]) : undefined;
      sending.status = { ...sending.status, copiedBytes, backlogBytes };
      if (isSound && !sending.isLevel && unsent.size <= BATCH_ROWS) {
        sending.isLevel = true;
        this.heartbeat.hurry();
      }
    }
    if (!isOrdered()) return;
    isSound &&= await send({ ...head, kind: "complete" });
    // An update may replace the range, and then calls for the release again.
    while (isSound && isOrdered()) {
      sending.onComplete?.();
      await this.#ports.work("idle");
    }
    if (isSound) return;
    sending.status = { ...sending.status, error: `${copy.nodeId} has not taken the data` };
    this.heartbeat.hurry();
  }

  /** Rule 10. */
  async #drop(drop: SpanDrop): Promise<void> {
    const name = bytesToHex(drop.ticket);
    if (this.#dropping.has(name)) return;
    this.#dropping.add(name);
    await this.#ports.work("drop");
    this.#dropping.delete(name);
    if (this.#lineage === undefined && this.store.lineage !== undefined) return;
    this.store.drop(drop, drop.stamp);
    this.#dropped.push(drop.ticket);
    this.heartbeat.hurry();
  }

  #amend(beat: Beat): Beat {
    const sendings = [...this.#sendings.values()];
    const level = sendings.filter(
      ({ isLevel, onComplete, status }) => isLevel && !onComplete && !status.error,
    );
    const done = [...beat.done, ...level.map(({ copy }) => copy.ticket), ...this.#dropped];
    this.#dropped = [];
    const { clusterId, lineage, spans } = this.store;
    const list = { lineage: this.#lineage ?? lineage, clusterId, spans };
    const stored = this.#last?.wantsStored ? this.#pageOf(list, this.#last.storedOffset) : {};
    // Rule 6: a stop waits for the running requests.
    const state = beat.state === "stopped" && this.#running.size > 0 ? "leaving" : beat.state;
    const copies = sendings.map(({ status }) => status);
    const partnerIds = this.store.partnerIds.size > 0 ? [...this.store.partnerIds] : undefined;
    return { ...beat, state, done, copies, partnerIds, ...stored };
  }

  #pageOf(now: StoredData, offset = 0): Pick<Beat, "stored" | "storedPage"> {
    const { pageSpans } = this.#ports;
    if (pageSpans === undefined) return { stored: now };
    if (offset === 0) this.#listed = now.spans;
    const data = { ...now, spans: this.#listed.slice(offset, offset + pageSpans) };
    return { storedPage: { data, offset, hasMore: offset + pageSpans < this.#listed.length } };
  }
}

function bytesOf(rows: readonly Row[]): number {
  return rows.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
}
