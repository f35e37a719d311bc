/**
 * What a cache does unasked: it checks the map that it has started from, follows the keyspace's
 * terms and the cluster's servers, refreshes, and saves. No operation waits for any of it.
 */

import { generationOf, type Revision } from "../../../common/base/brands.ts";
import type { Bytes } from "../../../common/base/bytes.ts";
import { spansOverlap } from "../../../common/base/span.ts";
import type { CallOptions } from "../calls/call.ts";
import { CallerSecret } from "../calls/caller-secret.ts";
import { hasOutgrown, readDepartures } from "../departed-nodes.ts";
import { asCoordinationError, noSuchKeyspace } from "../errors.ts";
import { DELAYS, Retry } from "../retry.ts";
import { readKeyspace } from "../shards/keyspace-list.ts";
import { sleep } from "../wait.ts";
import { feed } from "./feed.ts";
import type { Knowledge, RoutingWorld } from "./knowledge.ts";
import { bytesToSavedMap, type SavedMap, savedMapToParts, type Terms } from "./map/saved-map.ts";
import { BATCH_KEYS_MAX, type Refresher } from "./refresher.ts";
import type { RouteCacheOptions } from "./types.ts";
import { spansOf } from "../../../common/wire/spans.ts";
import type { KeyspaceRecord } from "../../../common/wire/api.ts";

/** Lease durations and servers change rarely, and nothing but time is lost by old ones. */
const SURVEY_EVERY_MS = 60_000;
const FIRST_SAVE_MS = 1_000;
const SAVE_EVERY_MS = 30_000;
const NODES_PAUSE_MS = 10_000;
const LEAVES_PER_TURN = 64;

export class Upkeep {
  readonly #known: Knowledge;
  readonly #refresher: Refresher;
  #isListingNodes = false;
  #checkedNodeCount = 0;

  constructor(known: Knowledge, refresher: Refresher) {
    this.#known = known;
    this.#refresher = refresher;
  }

  /** Until the cache is closed, and its map saved. */
  async run(): Promise<void> {
    await Promise.all([this.#keepSaved(), this.#keepCurrent()]);
  }

  /** Look-ups tell the addresses of owners only: those of range replicas are in the registry. */
  async listNodes(): Promise<void> {
    if (this.#isListingNodes) return;
    this.#isListingNodes = true;
    const { client, closed: signal } = this.#known.world;
    await tried(async () => {
      let pageToken = "";
      do {
        const page = await client.directory.listNodes(
          { pageToken, allowPartial: true },
          { signal },
        );
        for (const { addresses, incarnation, nodeId } of page.nodes) {
          // The root's revisions are not the shard's: any word of that one is taken for newer.
          const revision = 0 as Revision;
          this.#known.learnAddresses({ owner: { nodeId, incarnation }, addresses, revision });
        }
        pageToken = page.nextPageToken;
      } while (pageToken !== "");
    });
    await this.#pause(NODES_PAUSE_MS);
    this.#isListingNodes = false;
  }

  /** Whether the watch covers a dead shard besides healthy ones, whose keys can be looked up. */
  async watchesDeadShard(signal: AbortSignal): Promise<boolean> {
    const { options, watchedSpan, world } = this.#known;
    let isPartlyDead = false;
    await tried(async () => {
      const spans = spansOf(await readTerms(world, options.keyspace, { signal }));
      const watched = spans.filter(({ span }) => watchedSpan && spansOverlap(span, watchedSpan));
      if (watched.length < 2) return;
      const request = { pageSize: 1, allowPartial: true };
      const page = await world.client.keyspaces.listKeyspaces(request, { signal });
      const dead = watched.filter(({ group }) => page.unavailableGroups?.includes(group));
      isPartlyDead = dead.length > 0 && dead.length < watched.length;
    });
    return isPartlyDead;
  }

  async #keepCurrent(): Promise<void> {
    const { options, watchedSpan, world } = this.#known;
    const retry = new Retry(DELAYS.directory, world, world.closed);
    while (!this.#known.isChecked && !(await tried(() => this.#checkRestored()))) {
      if (!(await retry.wait())) return;
    }
    this.#known.isChecked = true;
    await Promise.all([
      this.#keepSurveying(),
      watchedSpan === undefined
        ? undefined
        : feed(this.#known, watchedSpan, () => this.#rereadTerms()),
      options.refreshEveryMs === undefined ? undefined : this.#keepFresh(options.refreshEveryMs),
    ]);
  }

  /** Revisions of another history might be larger than any of this one, and never be replaced. */
  async #checkRestored(): Promise<void> {
    const { options, revision, terms: saved, world } = this.#known;
    const { keyspace } = options;
    const limits = { signal: world.closed };
    const terms = await readTerms(world, keyspace, limits).catch((error: unknown) => {
      if (asCoordinationError(error).reason === "NOT_FOUND" && this.#known.map.size > 0) {
        this.#known.startOver(saved);
        noteDropped(options, "this cluster has no such keyspace");
      }
      throw error;
    });
    const isReached = async (kind: "local" | "linearizable"): Promise<boolean> => {
      // The saved revision is that of one of the keyspace's shards.
      for (const { span } of spansOf(terms)) {
        const request = { keyspace, key: span.startKey, isPosition: true, read: { kind } };
        const { revision: at } = (await world.client.directory.lookup(request, limits)).header;
        if (at >= revision && generationOf(at) === generationOf(revision)) return true;
      }
      return false;
    };
    const marks = ["clusterId", "createdRevision", "hashFunction"] as const;
    const isSame = marks.every((mark) => terms[mark] === saved[mark]);
    if (isSame && ((await isReached("local")) || (await isReached("linearizable")))) {
      this.#known.terms = terms;
      return;
    }
    this.#known.startOver(terms);
    noteDropped(
      options,
      "it belongs to another cluster, or to data that this cluster no longer has",
    );
  }

  /** A client that never has to ask would know no other server when its only endpoint dies. */
  async #keepSurveying(): Promise<void> {
    const { world } = this.#known;
    const limits = { signal: world.closed };
    for (;;) {
      await tried(() => world.client.cluster.getStatus({}, limits));
      if (!(await this.#pause(SURVEY_EVERY_MS))) return;
      await tried(() => this.#rereadTerms());
      await tried(() => this.#dropDeparted());
    }
  }

  /** A registered node stays even without a range, because its address is not told again. */
  async #dropDeparted(): Promise<void> {
    const { map, world } = this.#known;
    if (!hasOutgrown(map.targets.size, this.#checkedNodeCount)) return;
    const search = map.findUnused();
    for (let leaves = 1; search.next().done !== true; leaves++) {
      if (leaves % LEAVES_PER_TURN === 0 && !(await this.#pause(1))) return;
    }
    const hasUnused = map.targets.unused?.size !== 0;
    const hasLeft = hasUnused && (await readDepartures(world.client.directory, world.closed));
    const sizeBefore = map.targets.size;
    map.dropUnused(({ told }) => told === undefined || (hasLeft && hasLeft(told.owner)));
    if (map.targets.size < sizeBefore) this.#known.isSaved = false;
    this.#checkedNodeCount = map.targets.size;
  }

  /** A keyspace that was deleted and created again may hash its keys in another way. */
  async #rereadTerms(): Promise<void> {
    const { options, world } = this.#known;
    const terms = await readTerms(world, options.keyspace, { signal: world.closed });
    const { createdRevision } = this.#known.terms;
    if (terms.createdRevision > createdRevision) this.#known.startOver(terms);
    else if (terms.createdRevision === createdRevision) this.#known.terms = terms;
  }

  async #keepFresh(everyMs: number): Promise<void> {
    while (await this.#pause(everyMs)) {
      for (const keys of this.#startKeys()) {
        const unwatched = keys.filter((key) => !this.#known.isWatched(key));
        const refusals = await Promise.all(unwatched.map((key) => this.#refresher.refresh(key)));
        if (refusals.some((refusal) => refusal !== undefined) || !(await this.#pause(1))) break;
      }
    }
  }

  *#startKeys(): Generator<readonly Bytes[]> {
    const keys: Bytes[] = [];
    for (const key of this.#known.map.startKeys()) {
      if (keys.push(key) === BATCH_KEYS_MAX) yield keys.splice(0);
    }
    yield keys;
  }

  async #keepSaved(): Promise<void> {
    const known = this.#known;
    const { keyspace, onEvent, store } = known.options;
    if (store === undefined) return;
    const secrets = store.isPrivate === true ? CallerSecret.of(known.world) : undefined;
    for (let pauseMs = FIRST_SAVE_MS, isOpen = true; isOpen;) {
      isOpen = await this.#pause(pauseMs);
      const secret = secrets?.forSending(keyspace);
      if (known.isSaved && secret === known.secret) continue;
      known.isSaved = true;
      known.secret = secret;
      pauseMs = SAVE_EVERY_MS;
      await store.save(savedMapToParts(known)).catch((error: unknown) => {
        known.isSaved = false;
        const message = `the map of ${keyspace} was not saved (${String(error)}); check its store`;
        onEvent?.({ kind: "mapNotSaved", message });
      });
    }
  }

  /** Answers whether the cache is still open. */
  async #pause(aboutMs: number): Promise<boolean> {
    const { closed, timers } = this.#known.world;
    await sleep(timers, this.#known.jittered(aboutMs), closed);
    return !closed.aborted;
  }
}

/** Throws a CoordinationError. */
export async function readTerms(
  { client }: RoutingWorld,
  keyspace: string,
  limits: CallOptions,
): Promise<Terms & KeyspaceRecord> {
  const { header, record } = await readKeyspace(client, keyspace, limits);
  if (record !== undefined) return { ...record, clusterId: header.clusterId };
  throw noSuchKeyspace(keyspace);
}

/** undefined: there is none that can be used. */
export async function restoreMap(options: RouteCacheOptions): Promise<SavedMap | undefined> {
  const bytes = await options.store?.load().catch((error: unknown) => {
    noteDropped(options, String(error));
  });
  if (bytes === undefined) return undefined;
  const saved = bytesToSavedMap(bytes);
  if (saved.ok && saved.value.terms.name === options.keyspace) return saved.value;
  noteDropped(options, saved.ok ? `it belongs to keyspace ${saved.value.terms.name}` : saved.error);
  return undefined;
}

function noteDropped({ keyspace, onEvent }: RouteCacheOptions, why: string): void {
  const message = `the saved map of ${keyspace} is not used: ${why}; asking the cluster`;
  onEvent?.({ kind: "mapDropped", message });
}

/** Answers whether the directory has answered. */
async function tried(ask: () => Promise<unknown>): Promise<boolean> {
  try {
    await ask();
    return true;
  } catch (error) {
    asCoordinationError(error);
    return false;
  }
}
