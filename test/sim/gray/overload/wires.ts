/**
 * The connections of nodes to servers whose work takes time. They behave as the gRPC adapter's do:
 * a channel dials when it is first used, calls wait for the handshake, and a handshake that takes
 * too long is given up. Every message that a node sends is counted.
 */

import type { ServerId } from "../../../../src/common/base/brands.ts";
import { failed, ok } from "../../../../src/common/base/result.ts";
import {
  type ApiServices,
  type CallContext,
  methodOf,
  type StreamContext,
} from "../../../../src/common/wire/api-services.ts";
import { byMethod, type NamedRow } from "../../../../src/common/wire/methods.ts";
import { reportEveryMs } from "../../../../src/directory/balancer/observe/readiness/fitness.ts";
import type { ServerChannel } from "../../../../src/library/client/channel.ts";
import { localRefusal } from "../../../../src/library/client/errors.ts";
import { FrameInbox } from "../../../kit/faults/frame-inbox.ts";
import type { ProcessClock } from "../../../kit/virtual/process-clock.ts";
import type { Answer } from "../../../kit/virtual/clients.ts";
import type { Cpu, Job } from "./cpu.ts";
import { COST_MS, type Servers } from "./servers.ts";

/** The adapter waits a round for a handshake, and one more for each that it has abandoned. */
const CONNECT = { roundMs: 2_000, roundsMax: 4 };
/** These share the stream of the renewals, on which a call cannot be cancelled. */
const STREAMED = new Set(["renew", "accept", "reportLoad", "reportReadiness"]);
/** Of these, a node may have one open at each server for each shard. */
const SINGLE = new Set(["renew", "reportReadiness", "openSession"]);

export interface Fleet {
  readonly nodeCount: number;
  /** How many real nodes each simulated one stands for. */
  readonly scale: number;
  readonly hasTls: boolean;
}

export interface Caller {
  readonly id: string;
  readonly clock: ProcessClock;
  /** How long its messages take to a server, and those of a server to it. */
  outMs: number;
  backMs: number;
}

export interface Sent {
  readonly atMs: number;
  readonly nodeId: string;
  /** A method's name, "dial", or "refused" for a dial to a server that is down. */
  readonly kind: string;
}

export class Wires {
  readonly sent: Sent[] = [];
  /** The calls that were sent while another like them was open at the same server. */
  readonly doubles: Sent[] = [];
  readonly servers: Servers;
  readonly scale: number;
  readonly nodeCount: number;
  readonly handshakeMs: number;
  readonly connections = new Set<Connection>();
  readonly #openCounts = new Map<string, number>();

  constructor(servers: Servers, { hasTls, nodeCount, scale }: Fleet) {
    this.servers = servers;
    this.scale = scale;
    this.nodeCount = nodeCount;
    this.handshakeMs = hasTls ? COST_MS.tlsHandshake : COST_MS.plainHandshake;
    servers.onDown = (cpu) => {
      for (const one of this.connections) if (one.cpu === cpu) one.toCaller(() => one.close());
    };
  }

  channel(caller: Caller, address: string): ServerChannel {
    return new Channel(this, caller, address);
  }

  count({ id: nodeId }: Caller, kind: string): Sent {
    const sent = { atMs: this.servers.cluster.clock.nowMs(), nodeId, kind };
    this.sent.push(sent);
    return sent;
  }

  /** Returns what is to be called when the caller no longer waits. */
  open(sent: Sent, server: ServerId, request: unknown): () => void {
    const key = `${sent.nodeId} ${sent.kind} ${server} ${(request as { group?: number }).group}`;
    const add = (step: number): number => {
      const count = (this.#openCounts.get(key) ?? 0) + step;
      this.#openCounts.set(key, count);
      return count;
    };
    if (add(1) > 1 && SINGLE.has(sent.kind)) this.doubles.push(sent);
    return () => void add(-1);
  }
}

class Connection {
  readonly cpu: Cpu;
  /** Each ends a call or a watch, as the loss of the connection does. */
  readonly onLost = new Set<() => void>();
  bytesRead = 0;
  isClosed = false;
  /** The handshakes in a row that its channel has given up. */
  abandonedCount: number;
  readonly #wires: Wires;
  readonly #caller: Caller;
  /** What waits for the handshake; undefined: that is over. */
  #waiting: (() => void)[] | undefined = [];

  constructor(wires: Wires, caller: Caller, cpu: Cpu, abandonedCount: number) {
    this.abandonedCount = abandonedCount;
    this.#wires = wires;
    this.#caller = caller;
    this.cpu = cpu;
    wires.connections.add(this);
    wires.count(caller, cpu.isKilled ? "refused" : "dial");
    if (cpu.isKilled) this.toCaller(() => this.close());
    else this.#shakeHands();
  }

  get isReady(): boolean {
    return !this.isClosed && this.#waiting === undefined;
  }

  whenReady(run: () => void): void {
    if (this.#waiting === undefined) run();
    else this.#waiting.push(run);
  }

  toServer({ costMs, run }: Job, isLeaseTraffic: boolean): void {
    this.#travel(() =>
      this.cpu.call({ run, costMs: () => costMs() * this.#wires.scale }, isLeaseTraffic),
    );
  }

  toCaller(run: () => void): void {
    this.#wires.servers.cluster.clock.after(this.#caller.backMs, () =>
      this.#caller.clock.enter(() => {
        this.bytesRead++;
        if (!this.isClosed) run();
      }),
    );
  }

  close(): void {
    this.isClosed = true;
    this.#wires.connections.delete(this);
    for (const end of this.onLost) end();
  }

  /** The handshakes of the real nodes that this one stands for take a turn each. */
  #shakeHands(): void {
    const wires = this.#wires;
    let leftCount = wires.scale;
    const waitMs = CONNECT.roundMs * Math.min(CONNECT.roundsMax, ++this.abandonedCount);
    const cancel = this.#caller.clock.after(waitMs, () => this.close());
    const onReady = (): void => {
      const waiting = this.#waiting ?? [];
      this.#waiting = undefined;
      this.abandonedCount = 0;
      cancel();
      for (const run of waiting) run();
    };
    const handshake = {
      costMs: () => (this.isClosed ? COST_MS.skippedHandshake : wires.handshakeMs),
      run: () => void (--leftCount === 0 && this.toCaller(onReady)),
    };
    this.#travel(() => {
      for (let at = 0; at < wires.scale; at++) this.cpu.accept(handshake);
    });
  }

  #travel(run: () => void): void {
    this.#wires.servers.cluster.clock.after(this.#caller.outMs, run);
  }
}

class Channel implements ServerChannel {
  readonly address: string;
  readonly services: ApiServices;
  readonly #wires: Wires;
  readonly #caller: Caller;
  readonly #server: ServerId;
  #connection: Connection | undefined;
  #isClosed = false;

  constructor(wires: Wires, caller: Caller, address: string) {
    this.address = address;
    this.#wires = wires;
    this.#caller = caller;
    this.#server = Number(/^server-(\d+):/.exec(address)?.[1]) as ServerId;
    this.services = byMethod<ApiServices>((named) =>
      named.row.kind === "unary"
        ? (request: unknown, context: CallContext) => this.#call(named, request, context)
        : (request: unknown, context: StreamContext) => ({
            [Symbol.asyncIterator]: () => this.#watch(named, request, context),
          }),
    );
  }

  get bytesRead(): number {
    return this.#connection?.bytesRead ?? 0;
  }

  isListening(): Promise<boolean> {
    return Promise.resolve(!this.#wires.servers.cpu(this.#server).isKilled);
  }

  standBy(): boolean {
    return !this.#isClosed && !this.#connect().isReady;
  }

  close(): void {
    this.#isClosed = true;
    this.#connection?.close();
  }

  #connect(): Connection {
    if (this.#connection?.isClosed === false) return this.#connection;
    const cpu = this.#wires.servers.cpu(this.#server);
    const count = cpu.isKilled ? 0 : (this.#connection?.abandonedCount ?? 0);
    return (this.#connection = new Connection(this.#wires, this.#caller, cpu, count));
  }

  #serve(named: NamedRow) {
    return methodOf(this.#wires.servers.cluster.core(this.#server).services, named);
  }

  #call(named: NamedRow, request: unknown, { signal, timeoutMs }: CallContext): Promise<Answer> {
    if (this.#isClosed || timeoutMs <= 0 || signal?.aborted === true)
      return Promise.resolve(lost(false));
    const [connection, { clock }] = [this.#connect(), this.#caller];
    const [endMs, isStreamed] = [clock.nowMs() + timeoutMs, STREAMED.has(named.method)];
    return new Promise((resolve) => {
      let isOver = false;
      let close: (() => void) | undefined;
      const end = (answer: Answer): void => {
        if (isOver) return;
        isOver = true;
        close?.();
        cancel();
        connection.onLost.delete(giveUp);
        signal?.removeEventListener("abort", giveUp);
        resolve(answer);
      };
      const giveUp = (): void => end(lost(close !== undefined && named.row.mutates));
      const cancel = clock.after(timeoutMs, () => clock.afterReading(giveUp));
      connection.onLost.add(giveUp);
      signal?.addEventListener("abort", giveUp);
      connection.whenReady(() => {
        if (isOver) return;
        close = this.#wires.open(
          this.#wires.count(this.#caller, named.method),
          this.#server,
          request,
        );
        const isAbandoned = (): boolean => connection.isClosed || (isOver && !isStreamed);
        const context = { timeoutMs: Math.max(1, Math.floor(endMs - clock.nowMs())), isAbandoned };
        const costMs = (): number =>
          isStreamed || isAbandoned() ? COST_MS.streamed : COST_MS.unary;
        const run = (): void => {
          if (isAbandoned() || clock.nowMs() >= endMs + this.#caller.outMs) return;
          void this.#serve(named)(request, context).then((answer) => {
            if (!connection.cpu.isKilled)
              connection.toCaller(() => end(scaled(answer, this.#wires)));
          });
        };
        connection.toServer({ costMs, run }, named.row.admission !== "other");
      });
    });
  }

  #watch(named: NamedRow, request: unknown, { signal }: StreamContext): AsyncIterator<Answer> {
    const inbox = new FrameInbox<Answer>();
    const ended = new AbortController();
    const connection = this.#isClosed ? undefined : this.#connect();
    const end = (): void => {
      ended.abort();
      inbox.end();
      connection?.onLost.delete(onLost);
      signal?.removeEventListener("abort", end);
    };
    const onLost = (): void => {
      inbox.push(lost(false), true);
      end();
    };
    const pump = async (over: Connection): Promise<void> => {
      for await (const frame of this.#serve(named)(request, { signal: ended.signal })) {
        if (ended.signal.aborted || over.cpu.isKilled) return;
        over.cpu.spend(COST_MS.frame * this.#wires.scale);
        over.toCaller(() => inbox.push(frame, !frame.ok));
      }
    };
    signal?.addEventListener("abort", end);
    if (connection === undefined || signal?.aborted === true) onLost();
    else connection.onLost.add(onLost);
    connection?.whenReady(() => {
      if (ended.signal.aborted) return;
      this.#wires.count(this.#caller, named.method);
      const run = (): void => void (ended.signal.aborted || pump(connection));
      connection.toServer({ costMs: () => COST_MS.watch, run }, false);
    });
    return {
      next: () => inbox.next(),
      return: () => (end(), Promise.resolve({ done: true, value: undefined })),
    };
  }
}

/** A leader tells the nodes of a larger fleet to report less often. */
function scaled(answer: Answer, { nodeCount, scale }: Wires): Answer {
  const value = answer.ok ? (answer.value as { nextReportMs?: number }) : undefined;
  if (value?.nextReportMs !== reportEveryMs(nodeCount)) return answer;
  return ok({ ...value, nextReportMs: reportEveryMs(scale * nodeCount) });
}

function lost(mayBeApplied: boolean): Answer {
  return failed(localRefusal(mayBeApplied ? "UNCERTAIN" : "TRANSIENT", "no answer"));
}
