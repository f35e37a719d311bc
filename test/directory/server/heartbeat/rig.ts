/** Heartbeat nodes on a virtual cluster. Every message passes through its wire encoding. */

import { expect } from "vitest";
import type { ServerId } from "../../../../src/common/base/brands.ts";
import { bytesToUtf8, EMPTY_BYTES, utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { failed, type Result } from "../../../../src/common/base/result.ts";
import { refusal } from "../../../../src/common/wire/refusal.ts";
import { spansOverlap } from "../../../../src/common/base/span.ts";
import type {
  CreateKeyspaceRequest,
  GrantRequest,
  Refusal,
  UpdateBalancingRequest,
} from "../../../../src/common/wire/api.ts";
import {
  type ApiServices,
  type CallContext,
  methodOf,
} from "../../../../src/common/wire/api-services.ts";
import { REASONS } from "../../../../src/common/wire/errors.ts";
import { byMethod } from "../../../../src/common/wire/methods.ts";
import {
  type Beat,
  type BeatAnswer,
  BELL,
  HEARTBEAT,
} from "../../../../src/common/wire/streams/heartbeat.ts";
import {
  HeartbeatNode,
  type HeartbeatNodePorts,
  type Line,
  type LineEvents,
} from "../../../kit/heartbeat-node.ts";
import { freshId, grantItem, grantOf, LINEARIZABLE, SETTINGS } from "../../../kit/virtual/calls.ts";
import { VirtualCluster, type VirtualClusterOptions, WAIT } from "../../../kit/virtual/cluster.ts";
import { there } from "../../../kit/there.ts";

export const LEASE_MS = SETTINGS.leaseDurationMs;

export interface NodeOptions extends Partial<HeartbeatNodePorts> {
  /** The servers that the node tries in turn. */
  readonly at?: readonly number[];
  readonly loses?: (answer: BeatAnswer) => boolean;
}

export class Rig extends VirtualCluster {
  readonly nodes: HeartbeatNode[] = [];
  readonly traffic: { beat: Beat; answer: BeatAnswer; bytes: number }[] = [];
  /** The methods that servers have called for the nodes. */
  readonly calls: string[] = [];
  /** Picks the calls that fail without effect. */
  failsCall: (method: string, request: unknown) => boolean = () => false;
  /** While this is false, all messages between the nodes and the servers are lost. */
  isReachable = true;

  /** The keyspace "demo" has four ranges, which start at "", "g", "m" and "t". */
  static async start(
    options: VirtualClusterOptions = {},
    keyspace: Partial<CreateKeyspaceRequest> = {},
  ): Promise<Rig> {
    const rig = new Rig(options);
    await rig.until(() => rig.root.version > 1);
    await rig.addKeyspace(keyspace);
    return rig;
  }

  async addKeyspace(more: Partial<CreateKeyspaceRequest>): Promise<void> {
    const splitKeys = ["g", "m", "t"].map(utf8ToBytes);
    const request = { requestId: freshId(), name: "demo", ...SETTINGS, splitKeys, ...more };
    await this.answer(this.at().keyspaces.createKeyspace(request, WAIT));
  }

  async balance(more: Partial<UpdateBalancingRequest>): Promise<void> {
    const request = { requestId: freshId(), keyspace: "demo", ...more };
    await this.answer(this.at().keyspaces.updateBalancing(request, WAIT));
  }

  launch(nodeId: string, { at = this.ids, loses, ...ports }: NodeOptions = {}): HeartbeatNode {
    const node = new HeartbeatNode({
      identity: { nodeId, addresses: [`${nodeId}:1`] },
      // The node's clock has nothing to do with the servers' clocks.
      nowMs: () => this.clock.nowMs() + 5_000_000,
      after: (ms, run) => this.clock.after(ms, run),
      dial: (attempt, events) =>
        this.#dial(there(at[attempt % at.length]) as ServerId, events, loses),
      ...ports,
    });
    this.nodes.push(node);
    return node;
  }

  /** Starts a node, and waits until it serves the ranges of these keys. */
  async owner(nodeId: string, keys: readonly string[] = [], options: NodeOptions = {}) {
    const node = this.launch(nodeId, options);
    await this.pass(500);
    for (const key of keys) await this.grant(key, nodeId);
    await this.until(() => node.served.length >= keys.length);
    return node;
  }

  async rangeAt(key: string, keyspace = "demo") {
    const request = { keyspace, key: utf8ToBytes(key), hashKey: false, read: LINEARIZABLE };
    return (await this.answer(this.at().directory.lookup(request, WAIT))).route.descriptor;
  }

  async explain(key: string): Promise<string> {
    const { group, rangeId } = await this.rangeAt(key);
    return (await this.answer(this.at().ownership.explainRange({ rangeId, group }, WAIT))).message;
  }

  async expected(key: string) {
    const { descriptorRevision, epoch, rangeId } = await this.rangeAt(key);
    return { rangeId, expectedEpoch: epoch, expectedDescriptorRevision: descriptorRevision };
  }

  async grant(
    key: string,
    nodeId: string,
    more: Partial<GrantRequest> & { keyspace?: string } = {},
  ) {
    const range = await this.rangeAt(key, more.keyspace);
    const request = { ...grantOf([grantItem(range, { nodeId })]), group: range.group, ...more };
    await this.answer(this.at().ownership.grant(request, WAIT));
  }

  /** Fails if two nodes serve one key at any moment of this time. */
  async pass(ms: number, check?: () => void): Promise<void> {
    for (let passedMs = 0; passedMs < ms; passedMs += 10) {
      await this.clock.advance(10);
      const served = this.nodes.flatMap((node) => node.served);
      const twice = served.filter((a) =>
        served.some((b) => a !== b && a.keyspace === b.keyspace && spansOverlap(a.span, b.span)),
      );
      if (twice.length > 0) expect(twice).toEqual([]);
      check?.();
    }
  }

  /** Sends one beat on a stream of its own. */
  async beatOnce(more: Partial<Beat>, server = 1): Promise<Result<BeatAnswer, Refusal>> {
    const stream = this.#open(server as ServerId, () => {});
    return await this.result(stream.beat(beatOf("a", more)).finally(() => stream.close()));
  }

  #open(server: ServerId, ring: () => void) {
    const { heartbeat, services } = this.core(server);
    return heartbeat({
      services: asRelayed(services, this),
      ring,
      onBug: (bug) => expect(bug).toBeUndefined(),
    });
  }

  #dial(server: ServerId, events: LineEvents, loses: NodeOptions["loses"]): Line {
    const later = (run: () => void): void => void this.clock.after(1, run);
    if (!this.runningIds.includes(server))
      return { send: () => later(() => events.onEnd(14, "no connection")), close: () => {} };
    const core = this.core(server);
    const isUp = (): boolean =>
      this.isReachable &&
      this.runningIds.includes(server) &&
      this.core(server) === core &&
      !this.isFrozen(server);
    const tell = (answer: BeatAnswer): void => {
      if (isUp() && loses?.(answer) !== true) later(() => events.onMessage(answer));
    };
    const stream = this.#open(server, () => tell(BELL));
    const serve = async (request: Buffer): Promise<void> => {
      const beat = valueOf(HEARTBEAT.decodeRequest(request));
      const result = await stream.beat(beat);
      if (!result.ok) return events.onEnd(REASONS[result.error.reason].grpc, result.error.message);
      const encoded = HEARTBEAT.encodeAnswer(result.value);
      const answer = valueOf(HEARTBEAT.decodeAnswer(encoded));
      this.traffic.push({ beat, answer, bytes: request.length + encoded.length });
      tell(answer);
    };
    return {
      send: (beat) => later(() => void (isUp() && serve(HEARTBEAT.encodeRequest(beat)))),
      close: () => stream.close(),
    };
  }
}

/** A call that a server makes for a node must also be valid when it is relayed to another. */
function asRelayed(services: ApiServices, rig: Rig): ApiServices {
  return byMethod((named) => {
    const { row } = named;
    return (request: unknown, context: CallContext) => {
      rig.calls.push(named.method);
      if (rig.failsCall(named.method, request))
        return Promise.resolve(failed(refusal("TRANSIENT", "the call was lost")));
      const relayed = valueOf(row.decodeRequest(row.encodeRequest(request)));
      return methodOf(services, named)(relayed, context);
    };
  });
}

export function beatOf(nodeId: string, more: Partial<Beat> = {}): Beat {
  const node = { nodeId, addresses: [], zone: "", labels: {}, capacity: 0, allKeyspaces: true };
  return { node, token: EMPTY_BYTES, clockMs: 1, done: [], refused: [], state: "running", ...more };
}

export function valueOf<T>(result: Result<T, Refusal>): T {
  if (!result.ok) throw new Error(`${result.error.reason}: ${result.error.message}`);
  return result.value;
}

/** The start keys of the ranges that the node serves now. */
export function startsOf(node: HeartbeatNode): (string | undefined)[] {
  return node.served.map(({ span }) => bytesToUtf8(span.startKey));
}
