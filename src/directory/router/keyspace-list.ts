/**
 * A router's copy of the list of keyspaces. No watch tells of them, so it is read again and again;
 * those who want it read while a read is under way share the next one.
 */

import { FIRST_SHARD, type GroupId, type Revision } from "../../common/base/brands.ts";
import { FIRST_FLEET_VERSION } from "../../common/base/cluster-version.ts";
import { failed, ok, type Result } from "../../common/base/result.ts";
import { nameToken, parseNameToken } from "../server/features/directory/lists.ts";
import type {
  KeyspaceRecord,
  ListKeyspacesAnswer,
  ListKeyspacesRequest,
  Refusal,
} from "../../common/wire/api.ts";
import { PAGE_SIZE_MAX } from "../../common/wire/limits.ts";
import {
  notHeard,
  OWN_CALL,
  RETRY_MS,
  relayedAnswer,
  stalenessOf,
  type Upstream,
} from "./upstream.ts";
import { badPageToken, pageLimit } from "../server/features/directory/range-pages.ts";
import type { Span } from "../../common/base/span.ts";
import { refusal } from "../../common/wire/refusal.ts";
import { spansOf } from "../../common/wire/spans.ts";
import { isUsable, unusableText } from "../../common/wire/rpcs/keyspaces.ts";

/** Where a read learns a shard's revision: the start of a span never leaves its shard. */
export interface Probe {
  readonly keyspace: string;
  readonly span: Span;
}

export class KeyspaceList {
  /** By name, as of the last list. */
  readonly ids: Map<string, number> = new Map();
  readonly #upstream: Upstream;
  #copy: ListKeyspacesAnswer | undefined;
  #byId: ReadonlyMap<number, KeyspaceRecord> = new Map();
  #currentAtMs = -Infinity;
  /** The last list that every shard answered for, which callers get unless they accept less. */
  #whole: { readonly list: ListKeyspacesAnswer; readonly atMs: number } | undefined;
  #isReachable = true;
  #last: Promise<unknown> = Promise.resolve();
  #next: Promise<Refusal | undefined> | undefined;

  constructor(upstream: Upstream) {
    this.#upstream = upstream;
  }

  /** Whether the last read got through to the directory, which takes the root and one shard. */
  get isReachable(): boolean {
    return this.#isReachable;
  }

  /** Of the root; 0: there is no copy yet. */
  get revision(): Revision {
    return this.#copy?.header.revision ?? (0 as Revision);
  }

  get fleetVersion(): number {
    return this.#copy?.fleetVersion ?? FIRST_FLEET_VERSION;
  }

  /** The metadata shards in use. */
  get shards(): readonly GroupId[] {
    return this.#copy?.shardGroups ?? [FIRST_SHARD];
  }

  /** The shards that did not answer for the last list. */
  get unavailable(): readonly GroupId[] {
    return this.#copy?.unavailableGroups ?? [];
  }

  /** A span of this shard that can be read, of the named keyspace if given; undefined: none. */
  anyReady(shard: GroupId, named?: string): Probe | undefined {
    for (const keyspace of this.#copy?.keyspaces ?? []) {
      const { deleting, name, state } = keyspace;
      if (named === undefined ? state !== "ready" || deleting : name !== named) continue;
      const span = spansOf(keyspace).find(({ group }) => group === shard)?.span;
      if (span !== undefined) return { keyspace: name, span };
    }
    return undefined;
  }

  /** Whether a split has given the shard a span of a listed keyspace. */
  isChild(shard: GroupId): boolean {
    const keyspaces = this.#copy?.keyspaces ?? [];
    return keyspaces.some(({ spans }) => spans?.slice(1).some(({ group }) => group === shard));
  }

  /** undefined: the copy does not list it. */
  byName(name: string): KeyspaceRecord | undefined {
    return this.byId(this.ids.get(name) ?? 0);
  }

  /** Reads the list again if it lacks the name. */
  async find(keyspace: string): Promise<Result<KeyspaceRecord, Refusal>> {
    const refused = this.ids.has(keyspace) ? undefined : await this.refresh();
    const found = this.byName(keyspace);
    if (found !== undefined) return ok(found);
    if (this.ids.has(keyspace)) return failed(refusal("INVALID", unusableText(keyspace)));
    const message = `there is no keyspace "${keyspace}"; create it first, or check the name`;
    return failed(
      refused ?? refusal("NOT_FOUND", message, { metadata: { keyspace }, field: "keyspace" }),
    );
  }

  /** undefined: the copy does not list it, or only a later release can use it. */
  byId(keyspaceId: number): KeyspaceRecord | undefined {
    return this.#byId.get(keyspaceId);
  }

  /** Answers undefined when the copy has all that was acknowledged before this call. */
  refresh(): Promise<Refusal | undefined> {
    this.#next ??= this.#last.then(() => {
      this.#next = undefined;
      return this.#read();
    });
    this.#last = this.#next;
    return this.#next;
  }

  /** A page states its age, unless its list was just read. Tokens are those of the servers. */
  page(request: ListKeyspacesRequest, isJustRead: boolean): Result<ListKeyspacesAnswer, Refusal> {
    if (this.#copy === undefined) return failed(notHeard());
    const acceptsLess = request.allowPartial === true || request.skipCounts === true;
    const source = acceptsLess ? { list: this.#copy, atMs: this.#currentAtMs } : this.#whole;
    if (source === undefined) {
      const message = `shard ${this.unavailable[0]} does not answer; retry, or set allow_partial`;
      return failed(refusal("TRANSIENT", message, { retryAfterMs: RETRY_MS }));
    }
    const { atMs, list } = source;
    const isCurrent = isJustRead && list === this.#copy;
    const after = parseNameToken(request.pageToken);
    if (!after.ok) return failed(badPageToken(after.error));
    const wanted = request.names?.length ? new Set(request.names) : undefined;
    const rest = list.keyspaces.filter(
      ({ name }) => name > after.value && wanted?.has(name) !== false,
    );
    const keyspaces = rest.slice(0, pageLimit(request));
    const last = keyspaces.length < rest.length ? keyspaces.at(-1) : undefined;
    return ok({
      ...list,
      keyspaces,
      nextPageToken: last === undefined ? "" : nameToken(last.name),
      staleness: isCurrent ? undefined : stalenessOf(0, this.#upstream.clock.nowMs() - atMs),
    });
  }

  async #read(): Promise<Refusal | undefined> {
    const { client, clock, signal } = this.#upstream;
    const sentAtMs = clock.nowMs();
    // Ten times as many as a cluster may have.
    const call = client.keyspaces.listKeyspaces(
      { pageSize: PAGE_SIZE_MAX, allowPartial: true },
      { ...OWN_CALL, signal },
    );
    const answer = await relayedAnswer(call);
    this.#isReachable = answer.ok && answer.value.staleness === undefined;
    if (!answer.ok) return answer.error;
    const { keyspaces, staleness } = answer.value;
    this.#copy = answer.value;
    this.#byId = new Map(keyspaces.filter(isUsable).map((one) => [one.keyspaceId, one]));
    this.#currentAtMs = sentAtMs - (staleness ? (staleness.confirmedMsAgo ?? Infinity) : 0);
    if (this.unavailable.length === 0) this.#whole = { list: this.#copy, atMs: this.#currentAtMs };
    this.ids.clear();
    for (const { keyspaceId, name } of keyspaces) this.ids.set(name, keyspaceId);
    return this.#isReachable ? undefined : notHeard();
  }
}
