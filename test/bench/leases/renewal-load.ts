/**
 * Many storage nodes that hold many ranges and renew them, each once in every interval, over a few
 * connections to the leader.
 */

import { randomInt } from "node:crypto";
import type { Revision } from "../../../src/common/base/brands.ts";
import type { ServerChannel } from "../../../src/library/client/channel.ts";
import { grpcChannel } from "../../../src/library/client/grpc/grpc-channel.ts";
import type { Owner, RenewalPair } from "../../../src/common/wire/api.ts";
import { KNOWN_PAIRS_MAX, RENEWAL_WAIT_SHARE } from "../../../src/common/wire/limits.ts";
import { there } from "../../kit/there.ts";
import type { BackgroundLoad } from "../bench.ts";
import { type OurCluster, SHARD } from "../clusters/our-cluster.ts";
import { Pacer } from "../load/pacer.ts";
import { delay, eventually } from "../../kit/processes/waiting.ts";
import { addNode, inParallel, type LeaseTerms } from "../writes/grant-pool.ts";
import { importRanges } from "./owned-ranges.ts";

const CONNECTIONS = 8;
const CALL_TIMEOUT_MS = 10_000;
const ACQUIRE_TIMEOUT_MS = 120_000;
/** A node that is being granted ranges renews after each batch that it accepts. */
const KEEP_UP_PAUSE_MS = 20;
const JOINS_AT_ONCE = 64;

export interface RenewalLoadOptions extends LeaseTerms {
  /** Of its keyspace and nodes. */
  readonly name: string;
  readonly nodes: number;
  readonly rangesPerNode: number;
}

interface Renewer {
  readonly owner: Owner;
  readonly channel: ServerChannel;
  /** Its view is complete up to here: of the last answer, or of when all was granted. */
  asOf: Revision;
  sequence: number;
  /** Sent since the last answer, and the one that was answered. */
  known: RenewalPair[];
}

export class RenewalLoad implements BackgroundLoad {
  readonly #cluster: OurCluster;
  readonly #options: RenewalLoadOptions;
  readonly #renewers: Renewer[] = [];
  readonly #channels: readonly ServerChannel[];
  readonly #pacer: Pacer;
  #isClosed = false;
  #startedAtMs = 0;
  #answered = 0;
  #underWay = 0;
  #refused: string | undefined;

  constructor(cluster: OurCluster, address: string, options: RenewalLoadOptions) {
    this.#cluster = cluster;
    this.#options = options;
    this.#channels = Array.from({ length: CONNECTIONS }, () => grpcChannel(address));
    const { nodes, renewIntervalMs } = options;
    // As the library does for its routine renewals.
    const mayWaitMs = Math.floor(renewIntervalMs * RENEWAL_WAIT_SHARE);
    this.#pacer = new Pacer(nodes, renewIntervalMs, (at) => void this.#renew(at, mayWaitMs));
  }

  /** Imports the ranges, has the nodes join, and waits until every range is owned. */
  async acquire(): Promise<void> {
    const { name, nodes, rangesPerNode } = this.#options;
    const cluster = this.#cluster;
    const nodeIds = Array.from({ length: nodes }, (_, at) => `${name}-${at}`);
    await importRanges(cluster, { ...this.#options, nodeIds, ranges: nodes * rangesPerNode });
    const join = async (nodeId: string): Promise<void> => {
      const owner = await addNode(cluster.client, nodeId);
      const channel = there(this.#channels[this.#renewers.length % CONNECTIONS]);
      this.#renewers.push({ owner, channel, asOf: 0 as Revision, sequence: 0, known: [] });
    };
    await inParallel(nodeIds, join, JOINS_AT_ONCE);
    const leader = await cluster.leader();
    await eventually("every range is owned", ACQUIRE_TIMEOUT_MS, async () => {
      await this.renewAll();
      const metrics = await cluster.metrics(leader);
      return metrics("cadastre_unowned_ranges", `keyspace="${name}"`) === 0 || undefined;
    });
    await this.renewAll();
  }

  /** Renews often until it is closed, as nodes do while their ranges change. */
  keepUp(): void {
    const loop = async (): Promise<void> => {
      for (; !this.#isClosed; await delay(KEEP_UP_PAUSE_MS)) await this.renewAll().catch(() => {});
    };
    void loop();
  }

  /** One node stops renewing. */
  dropNode(): void {
    this.#renewers.pop();
  }

  start(): void {
    this.#answered = 0;
    this.#refused = undefined;
    this.#startedAtMs = performance.now();
    this.#pacer.start();
  }

  /** Out of turn and as of now, so that all leases end together. */
  async renewAll(): Promise<void> {
    const { name: keyspace } = this.#options;
    const { header } = await this.#cluster.client.directory.lookup({ keyspace, key: "" });
    for (const renewer of this.#renewers) renewer.asOf = header.revision;
    await inParallel([...this.#renewers.keys()], (at) => this.#renew(at), 4 * JOINS_AT_ONCE);
  }

  async stop(): Promise<number> {
    this.#pacer.stop();
    const seconds = (performance.now() - this.#startedAtMs) / 1_000;
    await eventually("all renewals are answered", 2 * CALL_TIMEOUT_MS, () =>
      this.#underWay === 0 ? true : undefined,
    );
    if (this.#refused !== undefined) throw new Error(`a renewal was refused: ${this.#refused}`);
    return this.#answered / seconds;
  }

  close(): void {
    this.#isClosed = true;
    for (const channel of this.#channels) channel.close();
  }

  async #renew(at: number, mayWaitMs?: number): Promise<void> {
    const renewer = this.#renewers[at];
    if (renewer === undefined) return;
    const { owner, channel, asOf, known } = renewer;
    const pair = { sequence: ++renewer.sequence, nonce: randomInt(2 ** 47) };
    renewer.known = [...known, pair].slice(-KNOWN_PAIRS_MAX);
    const request = { owner, group: SHARD, asOf, except: [], pair, known, mayWaitMs };
    this.#underWay++;
    const answer = await channel.services.ownership.renew(request, { timeoutMs: CALL_TIMEOUT_MS });
    this.#underWay--;
    if (!answer.ok) {
      this.#refused ??= answer.error.message;
      return;
    }
    this.#answered++;
    if (answer.value.durations.length === 0) this.#refused ??= "nothing was extended";
    renewer.asOf = answer.value.header.revision;
    renewer.known = renewer.known.filter(({ sequence }) => sequence >= pair.sequence);
  }
}
