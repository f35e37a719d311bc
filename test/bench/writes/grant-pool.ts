/**
 * Ranges to be granted, and one storage node to grant them to. A round uses up unowned ranges;
 * afterwards all are released and listed anew, outside of what is measured.
 */

import type { Incarnation, Revision } from "../../../src/common/base/brands.ts";
import type { Client } from "../../../src/library/client/client.ts";
import type { Descriptor, GrantItem, Owner, RangeEpoch } from "../../../src/common/wire/api.ts";
import {
  ITEMS_MAX,
  LEASE_MS_MAX,
  PAGE_SIZE_MAX,
  SPLIT_KEYS_MAX,
} from "../../../src/common/wire/limits.ts";
import { METHODS } from "../../../src/common/wire/methods.ts";
import { SHARD } from "../clusters/our-cluster.ts";
import { EXCLUSIVE_RANGES, grantItem as grantItemOf } from "../../kit/values.ts";
import { keyOf, uuidOf } from "./names.ts";
import { SENT_AGAIN } from "../../kit/sent-again.ts";

export const NODE_ID = "bench-node";
const KEYSPACE_PREFIX = "bench-grants-";
/** More than are ever in flight: below it a client holds all answers (law 5). */
const ACKNOWLEDGED_BEHIND = 1_024;
/** Requests to set up that are made at once. */
const PARALLEL_MAX = 32;

export class GrantPool {
  readonly #client: Client;
  readonly #keyspaces: string[] = [];
  #rangeCount = 0;
  readonly #owner: Owner;
  #unowned: Descriptor[] = [];
  #seenRevision = 0 as Revision;
  #sequence = 0;

  private constructor(client: Client, owner: Owner) {
    this.#client = client;
    this.#owner = owner;
  }

  /** Registers the node. There are no ranges yet. */
  static async make(client: Client): Promise<GrantPool> {
    return new GrantPool(client, await addNode(client, NODE_ID));
  }

  /** The new ranges can be granted after the next `refill`. */
  async growTo(rangeCount: number): Promise<void> {
    while (this.#rangeCount < rangeCount) {
      const name = `${KEYSPACE_PREFIX}${this.#keyspaces.length}`;
      const added = Math.min(SPLIT_KEYS_MAX, rangeCount - this.#rangeCount);
      await makeKeyspace(this.#client, name, added);
      this.#keyspaces.push(name);
      this.#rangeCount += added;
    }
  }

  /** Sees to it that so many ranges can be granted, or all, by releasing those that are granted. */
  async refill(wanted: number = Number.POSITIVE_INFINITY): Promise<void> {
    if (this.#unowned.length < wanted) {
      const held = await listRanges(this.#client, this.#keyspaces, { nodeId: NODE_ID });
      const ranges = held.map(({ rangeId, epoch }): RangeEpoch => ({ rangeId, epoch }));
      const release = async (part: readonly RangeEpoch[]): Promise<void> => {
        await this.#client.ownership.release({ owner: this.#owner, group: SHARD, ranges: part });
      };
      await inParallel(chunks(ranges, ITEMS_MAX), release, 3);
      this.#unowned = await listRanges(this.#client, this.#keyspaces, { unownedOnly: true });
    }
    await this.#keepSession();
  }

  /** One range, to be granted through the client library. */
  async takeOne(): Promise<{ readonly descriptor: Descriptor; readonly item: GrantItem }> {
    if (this.#unowned.length === 0) await this.refill();
    const descriptor = this.#unowned.pop();
    if (descriptor === undefined) throw new Error("there is no range that can be granted");
    return { descriptor, item: grantItem(descriptor) };
  }

  /** So many ranges, or all that are left, granted. */
  async takeOwned(countMax: number): Promise<readonly Descriptor[]> {
    if (this.#unowned.length === 0) await this.refill();
    const taken = this.#unowned.splice(0, countMax);
    const items = taken.map(grantItem);
    await this.#client.ownership.grant({ group: SHARD, items, onlyUnowned: true });
    return taken;
  }

  /** So many ranges, or all that are left, to be granted by the caller. */
  takeItems(countMax: number): readonly GrantItem[] {
    return this.#unowned.splice(0, countMax).map(grantItem);
  }

  /** Encoded Grant requests for so many ranges, or all that are left. */
  takeRequests(countMax: number, perCall = 1): readonly Buffer[] {
    const items = this.takeItems(countMax);
    const whole = items.slice(0, items.length - (items.length % perCall));
    return chunks(whole, perCall).map((some) => this.encode(some));
  }

  /** A Grant request with a new id. `window` is how far the oldest unanswered one may be behind. */
  encode(items: readonly GrantItem[], window: number = ACKNOWLEDGED_BEHIND): Buffer {
    const sequence = ++this.#sequence;
    const requestId = {
      clientId: "bench-load",
      sequence,
      seenRevision: this.#seenRevision,
      acknowledgedBelow: Math.max(0, sequence - window),
    };
    const manner = { onlyUnowned: true, handOver: false, nowWhy: undefined, reOnboard: false };
    return METHODS.ownership.grant.encodeRequest({ requestId, group: SHARD, items, ...manner });
  }

  /** A session that holds nothing ends soon. Nobody else changes what this one holds. */
  async #keepSession(): Promise<void> {
    const opened = await this.#client.ownership.openSession({ owner: this.#owner, group: SHARD });
    const asOf = opened.header.revision;
    this.#seenRevision = asOf;
    const renewal = { owner: this.#owner, group: SHARD, asOf, except: [], ...SENT_AGAIN };
    await this.#client.ownership.renew(renewal);
  }
}

export function grantItem(descriptor: Descriptor): GrantItem {
  return grantItemOf(descriptor, { nodeId: NODE_ID });
}

/** Why an answer to a Grant of unowned ranges is not what it must be; undefined: it is. */
export function grantProblem(bytes: Buffer, count: number): string | undefined {
  const answer = METHODS.ownership.grant.decodeAnswer(bytes);
  if (!answer.ok) return answer.error.message;
  if (answer.value.replayed) return "a grant was answered as a repeat";
  const kinds = answer.value.outcomes.map(({ kind }) => kind);
  const isWhole = kinds.length === count && kinds.every((kind) => kind === "granted");
  return isWhole ? undefined : `outcomes: ${kinds.join()}`;
}

export interface LeaseTerms {
  readonly leaseDurationMs: number;
  readonly renewIntervalMs: number;
}

/** An exclusive keyspace, with leases as long as they may be if nothing else is said. */
export async function makeKeyspace(
  client: Client,
  name: string,
  rangeCount: number,
  terms: LeaseTerms = { leaseDurationMs: LEASE_MS_MAX, renewIntervalMs: LEASE_MS_MAX / 3 },
): Promise<void> {
  await client.keyspaces.createKeyspace({ name, ...EXCLUSIVE_RANGES, ...terms });
  if (rangeCount === 1) return;
  const splitKeys = Array.from({ length: rangeCount - 1 }, (_, at) => keyOf(at + 1));
  await client.keyspaces.defineRanges({ keyspace: name, splitKeys });
}

/** Registers a node and opens its session. */
export async function addNode(client: Client, nodeId: string): Promise<Owner> {
  const { incarnation } = await client.ownership.register({
    nodeId,
    dataUuid: uuidOf(nodeId),
    addresses: ["127.0.0.1:1"],
    zone: "bench",
    labels: {},
    capacity: 0,
    severalShards: true,
  });
  const owner = { nodeId, incarnation: incarnation satisfies Incarnation };
  await client.ownership.openSession({ owner, group: SHARD });
  return owner;
}

/** Runs the work for every item, at most so many at once. */
export async function inParallel<T>(
  items: readonly T[],
  work: (item: T) => Promise<void>,
  atOnce: number = PARALLEL_MAX,
): Promise<void> {
  const left = items.values();
  const run = async (): Promise<void> => {
    for (const item of left) await work(item);
  };
  await Promise.all(Array.from({ length: atOnce }, run));
}

export function chunks<T>(items: readonly T[], size: number): readonly (readonly T[])[] {
  const count = Math.ceil(items.length / size);
  return Array.from({ length: count }, (_, at) => items.slice(at * size, (at + 1) * size));
}

export async function listRanges(
  client: Client,
  keyspaces: readonly string[],
  filter: { readonly nodeId?: string; readonly unownedOnly?: boolean } = {},
): Promise<Descriptor[]> {
  const found: Descriptor[] = [];
  for (const keyspace of keyspaces) {
    let pageToken = "";
    do {
      const request = { keyspace, ...filter, pageSize: PAGE_SIZE_MAX, pageToken };
      const page = await client.directory.listRanges(request);
      found.push(...page.ranges.map(({ descriptor }) => descriptor));
      pageToken = page.nextPageToken;
    } while (pageToken !== "");
  }
  return found;
}
