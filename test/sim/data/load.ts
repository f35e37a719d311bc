/** The clients of one keyspace, and the handler that serves them on the storage nodes. */

import {
  type Bytes,
  bytesToUtf8,
  concatBytes,
  utf8ToBytes,
} from "../../../src/common/base/bytes.ts";
import { type Span, spanContains, WHOLE_SPAN } from "../../../src/common/base/span.ts";
import { localRefusal } from "../../../src/library/client/errors.ts";
import {
  type Claim,
  failed,
  namespaceOf,
  receiptOf,
  type Refusal,
  type RequestContext,
  type Result,
  RouteError,
  type Routes,
} from "../../../src/index.ts";
import { positionOf } from "../../../src/common/keys/position.ts";
import type { Receipt } from "../../../src/library/replication/range-mover.ts";
import type { KeyspaceRecord } from "../../../src/common/wire/api.ts";
import { there } from "../../kit/there.ts";
import { must } from "../properties/must.ts";
import { DiskError } from "./disk.ts";
import { KeyHistory, valueAfter, type Write } from "./checks/key-history.ts";
import { MIN_IN_SYNC, ONE_WRITER } from "./checks/properties.ts";
import { type DataWorld, inside } from "./world.ts";

const NO_ANSWER_MS = 700;
/** A repeat passes up to three nodes, and its stated age allows for a second on the way. */
const DELAY_MS_MAX = 300;
const DEADLINE_MS = 8_000;

type Answer = Result<string, Refusal>;

interface KeyState {
  readonly key: string;
  /** The key in the stores. */
  readonly stored: Bytes;
  readonly history: KeyHistory;
  /** Bytes that are stored beside the value. */
  padding: number;
  lastWrite?: Call;
  lastRun?: Run;
}

interface Call {
  readonly state: KeyState;
  readonly sequence: number;
  /** undefined: it is a read. */
  readonly write?: Write;
  firstSentMs?: number;
  wasDelayed?: boolean;
}

/** One run of the handler for a write. */
interface Run {
  readonly order: number;
  readonly nodeId: string;
  readonly epoch: number;
  /** The key, and the range if the node names it. Each has one writer in an epoch. */
  readonly scopes: readonly string[];
  readonly value: string;
}

/** The nodes of a keyspace that do not use the library. They keep no receipts. */
export interface OtherNodes {
  has(nodeId: string): boolean;
  valueOn(nodeId: string, stored: Bytes): string;
  /** Answers with the value that it has found, which `change` replaces. */
  access(claim: Claim, stored: Bytes, change?: (found: string) => string): Promise<Answer>;
}

export class Load {
  readonly keyspace: KeyspaceRecord;
  /** As the first handler was told. Empty until then, when no store has any data. */
  namespace = "";
  routes: Routes;
  /** Of all writes that a handler has tried to store. */
  readonly receipts: Receipt[] = [];
  readonly #world: DataWorld;
  readonly #others: OtherNodes | undefined;
  readonly #keys = new Map<string, KeyState>();
  readonly #accepted: Run[] = [];
  #calls = 0;
  #runs = 0;

  constructor(world: DataWorld, keyspace: KeyspaceRecord, routes: Routes, others?: OtherNodes) {
    this.#world = world;
    this.#others = others;
    this.keyspace = keyspace;
    this.routes = routes;
  }

  get keepsAllReceipts(): boolean {
    const { hasTable, logBytes } = this.#world.options;
    return logBytes === undefined || hasTable === true;
  }

  get keys(): readonly string[] {
    return [...this.#keys.keys()];
  }

  /** Like `read` and `repeat`, returns whether it was answered. A key has one call at a time. */
  write(
    kind: Write["kind"],
    key: string,
    { deadlineMs = DEADLINE_MS, padding = 0 } = {},
  ): Promise<boolean> {
    const [state, sequence] = [this.#stateOf(key), ++this.#calls];
    state.padding += padding;
    state.lastWrite = { state, sequence, write: state.history.begin(kind, sequence) };
    return this.#call(kind, state.lastWrite, deadlineMs);
  }

  read(key: string, deadlineMs = DEADLINE_MS): Promise<boolean> {
    return this.#call("read", { state: this.#stateOf(key), sequence: ++this.#calls }, deadlineMs);
  }

  /** Sends the key's latest write again under the same operation id, whatever became of it. */
  repeat(key: string, deadlineMs = DEADLINE_MS): Promise<boolean> {
    const { lastWrite } = this.#stateOf(key);
    return lastWrite ? this.#call("repeat", lastWrite, deadlineMs) : this.read(key, deadlineMs);
  }

  /** Names a key of the span whose value on this node contradicts what clients have seen. */
  wrongOn(nodeId: string, span: Span = WHOLE_SPAN, keys = this.keys): string | undefined {
    for (const state of keys.map((key) => this.#stateOf(key))) {
      if (!spanContains(span, state.stored)) continue;
      const value = this.#valueOn(nodeId, state);
      if (!state.history.permits(value)) return `on ${nodeId}, ${state.history.describe(value)}`;
    }
    return undefined;
  }

  checkOneWriter(): void {
    const latest = new Map<string, Run>();
    for (const run of this.#accepted.toSorted((a, b) => a.order - b.order)) {
      for (const scope of run.scopes) {
        const last = latest.get(scope) ?? run;
        const { epoch } = run;
        const before = last.epoch;
        must(
          epoch > before || (epoch === before && run.nodeId === last.nodeId),
          ONE_WRITER,
          `${run.nodeId} wrote to ${scope} in epoch ${epoch}, after ${last.nodeId} in ${before}`,
        );
        latest.set(scope, run);
      }
    }
  }

  #stateOf(key: string): KeyState {
    if (!this.#keys.has(key)) {
      const [{ hashFunction }, bytes] = [this.keyspace, utf8ToBytes(key)];
      const stored = hashFunction ? concatBytes(positionOf(hashFunction, bytes), bytes) : bytes;
      const history = new KeyHistory(`key ${key} of ${this.keyspace.name}`);
      this.#keys.set(key, { key, stored, history, padding: 0 });
    }
    return there(this.#keys.get(key));
  }

  #valueOn(nodeId: string, { stored }: KeyState, namespace = this.namespace): string {
    if (this.#others?.has(nodeId) === true) return this.#others.valueOn(nodeId, stored);
    const bytes = this.#world.disks.get(nodeId)?.store.get(namespace, stored);
    return (bytes && bytesToUtf8(bytes))?.split("_", 1)[0] ?? "";
  }

  async #call(what: string, call: Call, deadlineMs: number): Promise<boolean> {
    const { events } = this.#world;
    const { sequence, state, write } = call;
    const options = { deadlineMs, operationId: { clientId: "load", sequence } };
    const firstSentMs = (call.firstSentMs ??= this.#world.nowMs);
    const send = ({ claim }: { claim: Claim }): Promise<Answer> => {
      // The library knows the age only of the repeats that it makes itself.
      const operationAgeMs = Math.ceil(this.#world.nowMs - firstSentMs) + 1;
      return this.#send(what === "repeat" ? { ...claim, operationAgeMs } : claim, call);
    };
    try {
      const { value } = await this.routes.withOwner(state.key, send, options);
      events.detail(() => `client ${what} ${sequence} of ${state.key} found "${value}"`);
      events.count(`${what} answered`);
      if (write === undefined) state.history.observe(value);
      else state.history.acknowledge(write, value);
      return true;
    } catch (error) {
      if (!(error instanceof RouteError)) throw error;
      events.detail(() => `client ${what} ${sequence} of ${state.key} failed: ${error.message}`);
      events.count("call given up");
      return false;
    }
  }

  #send(claim: Claim, call: Call): Promise<Answer> {
    const silence = this.#world
      .pass(this.#world.options.noAnswerMs ?? NO_ANSWER_MS)
      .then(() => failed(localRefusal("UNCERTAIN", "no answer")));
    const answer = this.#deliver(claim, call).catch((error: unknown) => {
      if (!(error instanceof DiskError)) this.#world.pacer.fail(error);
      return failed(localRefusal("INTERNAL", "the handler failed"));
    });
    return Promise.race([answer, silence]);
  }

  async #deliver(claim: Claim, call: Call): Promise<Answer> {
    const [world, nodeId, { sequence, state, write }] = [this.#world, claim.nodeId ?? "", call];
    const sentMs = world.nowMs;
    await world.pass(1);
    if (this.#others?.has(nodeId) === true) return await this.#deliverToOther(claim, call);
    const process = world.processes.get(nodeId);
    if (process?.node === undefined) return failed(localRefusal("LOST_AUTHORITY", "it is down"));
    const { clock, disk, node } = process;
    await inside(clock, Promise.resolve());
    call.wasDelayed ||= world.nowMs - sentMs > DELAY_MS_MAX;
    const isOnce =
      this.keepsAllReceipts || (claim.operationAgeMs !== undefined && !call.wasDelayed);
    let run: Run | undefined;
    const handler = async (context: RequestContext): Promise<string> => {
      if (write !== undefined && disk.syncMs > 0) await disk.sync(clock);
      await disk.reach(clock, 6);
      const namespace = namespaceOf(context);
      this.namespace ||= namespace;
      const found = this.#valueOn(nodeId, state, namespace);
      if (write === undefined) return found;
      const value = valueAfter(write, found);
      const bytes = value === "" ? undefined : utf8ToBytes(value + "_".repeat(state.padding));
      write.allowed = isOnce ? Math.max(1, write.allowed) : write.allowed + 1;
      const scopes = [context.key, context.rangeId];
      run = { order: ++this.#runs, nodeId, epoch: context.fenceToken.epoch, scopes, value };
      state.lastRun = run;
      const entries = [{ key: state.stored, value: bytes }];
      const receipt = there(receiptOf(context, found));
      this.receipts.push(receipt);
      disk.write({ namespace, entries, receipt });
      return found;
    };
    const answer = await node.run(claim, handler, {
      readOnly: write === undefined,
      forward: (to) => inside(clock, this.#send(to.claim, call)),
    });
    world.events.detail(() => {
      const outcome = answer.ok ? "ok" : `${answer.error.reason}: ${answer.error.message}`;
      return `request ${sequence} of ${state.key} at ${nodeId}, epoch ${claim.epoch}: ${outcome}`;
    });
    if (answer.ok && run !== undefined) this.#onAccepted(state, run);
    await world.pass(1);
    return answer;
  }

  async #deliverToOther(claim: Claim, { sequence, state, write }: Call): Promise<Answer> {
    const { epoch, nodeId = "" } = claim;
    let run: Run | undefined;
    const change = (found: string): string => {
      const value = valueAfter(there(write), found);
      there(write).allowed++;
      run = { order: ++this.#runs, nodeId, epoch, scopes: [state.key], value };
      return value;
    };
    const answer = await there(this.#others).access(claim, state.stored, write && change);
    this.#world.events.detail(() => {
      const outcome = answer.ok ? "ok" : answer.error.reason;
      return `request ${sequence} of ${state.key} at ${nodeId}, epoch ${epoch}: ${outcome}`;
    });
    if (answer.ok && run !== undefined) this.#accepted.push(run);
    await this.#world.pass(1);
    return answer;
  }

  #onAccepted(state: KeyState, run: Run): void {
    this.#accepted.push(run);
    if (state.lastRun !== run) return;
    const { damagedId, disks, options } = this.#world;
    // The damaged disk may have lost the write since it confirmed it.
    const holders = [...disks.keys()].filter(
      (id) => id === damagedId || this.#valueOn(id, state) === run.value,
    );
    must(
      holders.length >= (options.minInSync ?? 1),
      MIN_IN_SYNC,
      `${run.nodeId} acknowledged a write to ${state.key} that is only on ${holders.join()}`,
    );
  }
}
