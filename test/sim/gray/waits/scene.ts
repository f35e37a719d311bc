/**
 * A fleet under observation. Every two seconds each key gets a request at its owner, and the scene
 * records the stretches in which a key was not served.
 */

import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import type { Descriptor, Problem } from "../../../../src/common/wire/api.ts";
import type { Cadastre, KeyspaceOptions } from "../../../../src/index.ts";
import { expectedOf } from "../../../../src/library/client/expected-range.ts";
import { VirtualCluster, type VirtualClusterOptions } from "../../../kit/virtual/cluster.ts";
import { there } from "../../../kit/there.ts";
import type { Fault } from "./fault.ts";
import { Fleet, KEYSPACE } from "./fleet.ts";
import { type Kind, LEASE_MS } from "./points.ts";

export const KEYS = ["a", "d", "g", "j", "m", "p", "s", "v", "y"];
const LOOK_MS = 2_000;

const TERMS: Record<Kind, KeyspaceOptions> = {
  node: { data: "shared" },
  worker: { data: "none" },
  sidecar: { data: "shared" },
  heartbeat: { data: "shared" },
  copies: { data: "local", replicas: 2, minInSync: 1 },
  sole: { data: "local" },
  own: { data: "local" },
};

export interface Outage {
  readonly key: string;
  readonly fromMs: number;
  toMs: number;
  /** Its owners during the outage. */
  readonly ownerIds: Set<string>;
}

export class Scene {
  readonly cluster: VirtualCluster;
  readonly fleet: Fleet;
  readonly operator: Cadastre;
  readonly outages: Outage[] = [];
  /** By key. */
  readonly open = new Map<string, Outage>();
  /** Whether keys get requests. */
  isAsking = true;
  /** Called after each look. */
  onLook: () => Promise<void> = async () => {};
  readonly #kind: Kind;

  constructor(kind: Kind, options: VirtualClusterOptions = {}) {
    this.#kind = kind;
    this.cluster = new VirtualCluster({ count: 1, ...options });
    this.fleet = new Fleet(this.cluster, kind);
    this.operator = this.fleet.connect();
  }

  get nowMs(): number {
    return this.cluster.clock.nowMs();
  }

  /** Each key has a range of its own. */
  async create(terms: KeyspaceOptions = {}): Promise<void> {
    const usual = {
      kind: "range",
      splitAt: KEYS.slice(1),
      placement: "auto",
      leaseMs: LEASE_MS,
    } as const;
    await this.run(
      this.operator.ensureKeyspace(KEYSPACE, { ...usual, ...TERMS[this.#kind], ...terms }),
    );
  }

  start(id: string, fault?: Fault): Promise<void> {
    return this.run(this.fleet.start(id, fault));
  }

  run<T>(work: Promise<T>): Promise<T> {
    return this.cluster.result(work);
  }

  /** As the shard's first running server has it. Asking would cost more than the rest of a look. */
  rangeOf(key: string) {
    const [shard] = this.cluster.core(there(this.cluster.runningIds[0])).groups.shards.values();
    const [keyspace] = there(shard).state.keyspaces.values();
    return there(keyspace?.ranges.floorValue(utf8ToBytes(key))).record;
  }

  ownerOf(key: string): string | undefined {
    return this.rangeOf(key).owner?.nodeId;
  }

  keysOf(nodeId: string): string[] {
    return KEYS.filter((key) => this.ownerOf(key) === nodeId);
  }

  async pass(ms: number, isEnough?: () => boolean): Promise<void> {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs && isEnough?.() !== true;) {
      await this.#look();
      await this.onLook();
    }
  }

  async #look(): Promise<void> {
    const fromMs = this.nowMs;
    const served = new Set<string>();
    for (const key of this.isAsking ? KEYS : []) {
      const { epoch, owner } = this.rangeOf(key);
      const serving = this.fleet.serves.get(owner?.nodeId ?? "")?.(utf8ToBytes(key), epoch);
      void serving?.then((isServed) => isServed && served.add(key));
    }
    await this.cluster.clock.advance(LOOK_MS);
    for (const key of this.isAsking ? KEYS : []) {
      if (served.has(key)) {
        this.open.delete(key);
        continue;
      }
      const outage = this.open.get(key) ?? { key, fromMs, toMs: fromMs, ownerIds: new Set() };
      if (!this.open.has(key)) this.outages.push(outage);
      this.open.set(key, outage);
      outage.toMs = this.nowMs;
      outage.ownerIds.add(this.ownerOf(key) ?? "");
    }
  }

  async verdict(): Promise<{ verdict: string; problems: readonly Problem[] }> {
    return await this.run(this.operator.client.directory.getVerdict({}));
  }

  async drain(nodeId: string, undrain = false): Promise<void> {
    await this.run(this.operator.client.ownership.drainNode({ nodeId, undrain }));
  }

  /** Asks for a split behind the key, which the owner may refuse or leave unanswered. */
  async askSplit(key: string): Promise<void> {
    const { directory, ownership } = this.operator.client;
    const { route } = await this.run(directory.lookup({ keyspace: KEYSPACE, key }));
    const range: Descriptor = route.descriptor;
    const request = {
      group: range.group,
      range: expectedOf(range),
      splitKey: utf8ToBytes(`${key}z`),
    };
    await this.run(ownership.splitRange(request).catch(() => {}));
  }
}
