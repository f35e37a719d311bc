// Real clients and caches on virtual time, between a directory and storage nodes that are played.
import type { Revision } from "../../../../src/common/base/brands.ts";
import { type Bytes, concatBytes, utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { failed, ok } from "../../../../src/common/base/result.ts";
import { spanContains, spansOverlap } from "../../../../src/common/base/span.ts";
import type {
  Destination,
  MapStore,
  RouteCache,
  RouteCacheOptions,
  Routed,
  RouteError,
  RouteEvent,
  RouteOptions,
  Send,
  Signal,
} from "../../../../src/library/client/index.ts";
import { Waker } from "../../../../src/library/client/wait.ts";
import type * as api from "../../../../src/common/wire/api.ts";
import type { Reason } from "../../../../src/common/wire/errors.ts";
import {
  type Answer,
  change,
  changesFrame,
  FakeNetwork,
  header,
  progressFrame,
  record,
  type RecordFields,
  refusal,
  refuse,
  snapshotFrame,
  status,
} from "../support.ts";
import { finish, pass } from "../../../kit/virtual/time.ts";

export const LEASE_MS = 9_000;
export const LEFT = { id: "r1", end: "m", epoch: 10, node: "n1" };
export const RIGHT = { id: "r2", start: "m", epoch: 9, node: "n2" };
export const MOVED = { ...LEFT, epoch: 11, node: "n2" };
export const REFUSED_CONNECTION: Signal = { refusal: refusal("TRANSIENT"), isAnswered: false };

export type Ended = (Routed<string> | RouteError) & { readonly tookMs: number };

export function said(reason: Reason, fields: Partial<api.Refusal> = {}): Signal {
  return { refusal: refusal(reason, fields), isAnswered: true };
}

export function redirect(to: RecordFields): Signal {
  return said("NOT_OWNER", { descriptors: [record(to).descriptor] });
}

export class RoutingBench {
  readonly network = new FakeNetwork();
  readonly clock = this.network.clock;
  readonly sent: (Destination & { readonly atMs: number })[] = [];
  readonly events: RouteEvent[] = [];
  readonly addresses = new Map(["n1", "n2", "n3"].map((node) => [node, [`${node}:1`]]));
  ranges = [record(LEFT), record(RIGHT)];
  revision = 10;
  clusterId = "cluster-a";
  keyspace = "k";
  hashFunction: api.HashFunction | undefined;
  isUp = true;
  /** Watches that have begun tell no more changes; with "progress" they still send frames. */
  stuckWatch: "progress" | "silence" | undefined;
  /** The server that has answered last answers no more calls, once this is set. */
  isFrozen = false;
  /** Until an answer arrives that was made at once. */
  lookupMs = 1;
  /** undefined: served. */
  nodes: (to: Destination) => Signal | "hangs" | undefined = () => undefined;
  readonly #watches = new Set<Waker>();
  #clients = 0;

  constructor() {
    let last = "";
    for (const at of ["d:1", "d:2"]) {
      this.network.serve([at], async (method, request) => {
        if (!this.isFrozen) last = at;
        else if (at === last) await new Promise(() => {});
        const answer = this.isUp ? this.#answer(method, request) : refuse("TRANSIENT");
        await this.after(method === "lookupBatch" ? this.lookupMs : 1);
        return answer;
      });
      this.network.watches.set(at, (...args) => this.#watch(...args));
    }
  }

  get lookups(): readonly (api.LookupBatchRequest & { readonly atMs: number })[] {
    const calls = this.network.callsOf("lookupBatch");
    return calls.map(({ atMs, request }) => ({ ...(request as api.LookupBatchRequest), atMs }));
  }

  readonly send: Send<string> = async (to) => {
    this.sent.push({ ...to, atMs: this.clock.nowMs() });
    const signal = this.nodes(to);
    await this.after(1);
    if (signal === "hangs") return new Promise(() => {});
    return signal === undefined ? ok(to.nodeId) : failed(signal);
  };

  /** On demand, unless the options say otherwise. */
  open(options: Partial<RouteCacheOptions> = {}): Promise<RouteCache> {
    const client = this.network.client(["d:1"], "c", ++this.#clients);
    const onEvent = (event: RouteEvent): void => void this.events.push(event);
    return this.run(client.routes({ keyspace: "k", watch: false, onEvent, ...options }));
  }

  /** It knows all ranges; what that has taken is forgotten. */
  async warm(options: Partial<RouteCacheOptions> = {}): Promise<RouteCache> {
    const cache = await this.open(options);
    const keys = this.ranges.map(({ descriptor }) => descriptor.span.startKey);
    await this.run(
      Promise.all(keys.map((key) => cache.withOwner(key, () => Promise.resolve(ok(0))))),
    );
    this.network.calls.length = 0;
    return cache;
  }

  /** Begins an operation; time does not move by it. */
  async begin(cache: RouteCache, key = "a", options: RouteOptions = {}): Promise<Ended> {
    const startMs = this.clock.nowMs();
    const operation = cache.withOwner(utf8ToBytes(key), this.send, {
      deadlineMs: 20_000,
      ...options,
    });
    const ended = await operation.catch((error: RouteError) => error);
    return Object.assign(ended, { tookMs: this.clock.nowMs() - startMs });
  }

  ask(cache: RouteCache, key = "a", options: RouteOptions = {}): Promise<Ended> {
    return this.run(this.begin(cache, key, options));
  }

  /** Of virtual time. */
  after(ms: number): Promise<void> {
    return pass(this.clock, ms);
  }

  run<T>(work: Promise<T>): Promise<T> {
    return finish(this.clock, work);
  }

  /** One entry that puts these in the place of what they overlap. Watches hear it 20 ms later. */
  commit(...fields: readonly RecordFields[]): void {
    const made = fields.map((one) => record(one));
    const stays = ({ descriptor: { span } }: api.RangeRecord): boolean =>
      made.every(({ descriptor }) => !spansOverlap(descriptor.span, span));
    this.ranges = [...this.ranges.filter(stays), ...made];
    const revisions = made.map(({ descriptor }) => descriptor.descriptorRevision);
    this.revision = Math.max(this.revision + 1, ...revisions);
    this.clock.after(20, () => this.#watches.forEach((waker) => waker.wake()));
  }

  get #header(): api.Header {
    const generation = Math.floor(this.revision / 2 ** 44);
    return header({ generation, revision: this.revision, clusterId: this.clusterId });
  }

  #answer(method: string, { keys = [], read }: Partial<api.LookupBatchRequest>): Answer {
    if (method === "getStatus") return status(["d:1", "d:2"]);
    if (method === "reportLinks") return ok({ header: this.#header, suspects: [] });
    if (read?.kind === "atLeast" && read.revision > this.revision) return refuse("TRANSIENT");
    const routes = this.ranges
      .filter(({ descriptor }) => keys.some((key) => spanContains(descriptor.span, key)))
      .map(({ descriptor }) => {
        return { descriptor, addresses: this.addresses.get(descriptor.owner?.nodeId ?? "") ?? [] };
      });
    const terms = { hashFunction: this.hashFunction, leaseDurationMs: LEASE_MS };
    const keyspaces = [{ name: this.keyspace, group: 1, createdRevision: 2, ...terms }];
    const nodes = this.#nodeAddresses().map(({ addresses, owner }) => ({ ...owner, addresses }));
    return ok({ header: this.#header, routes, keyspaces, nodes, nextPageToken: "" });
  }

  #nodeAddresses(): readonly api.NodeAddresses[] {
    return [...this.addresses].map(([nodeId, addresses]) => {
      const owner = { nodeId, incarnation: 1 } as api.Owner;
      return { owner, addresses, revision: this.revision as Revision };
    });
  }

  async *#watch({ resumeToken, span }: api.WatchRequest, signal = new AbortController().signal) {
    const waker = new Waker();
    this.#watches.add(waker);
    let toldTo = resumeToken && Number(Buffer.from(resumeToken).toString().slice(1));
    while (this.isUp && !signal.aborted) {
      const { revision } = this;
      const ranges = this.ranges.filter(({ descriptor }) => {
        return spansOverlap(descriptor.span, span) && descriptor.descriptorRevision > (toldTo ?? 0);
      });
      const changes = ranges.map((range) => change("granted", undefined, range));
      const news =
        changes.length > 0 ? changesFrame([[revision, changes]]) : progressFrame(revision);
      const frame = toldTo === undefined ? snapshotFrame(revision, ranges) : news;
      yield ok({ ...frame, header: this.#header, addresses: this.#nodeAddresses() });
      toldTo = revision;
      await waker.pause(this.clock, 2_000, signal);
      while (this.stuckWatch !== undefined && !signal.aborted) {
        if (this.stuckWatch === "progress") yield ok(progressFrame(revision));
        await waker.pause(this.clock, 2_000, signal);
      }
    }
    yield failed(refusal("TRANSIENT"));
  }
}

export class MemoryStore implements MapStore {
  bytes: Bytes | undefined;

  load(): Promise<Bytes | undefined> {
    return Promise.resolve(this.bytes);
  }

  save(parts: Iterable<Bytes>): Promise<void> {
    this.bytes = concatBytes(...parts);
    return Promise.resolve();
  }
}

/** A bench, and a cache that knows all its ranges. */
export async function warmBench(options: Partial<RouteCacheOptions> = {}) {
  const world = new RoutingBench();
  return { world, cache: await world.warm(options) };
}

/** A bench, and a cache that has not been asked for a key yet. */
export async function coldBench(options: Partial<RouteCacheOptions> = {}) {
  const world = new RoutingBench();
  return { world, cache: await world.open(options) };
}
