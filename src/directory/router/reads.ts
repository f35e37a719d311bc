/**
 * Which reads a router answers from its copy, which it passes on, and how old it says the answers
 * are (law 20, decision 0027). A client refuses what is older than it has seen (law 19), so what is
 * passed on is held back for a moment, until the copy is as new.
 */

import type { Revision } from "../../common/base/brands.ts";
import { ok, type Result } from "../../common/base/result.ts";
import type { Call } from "../../library/client/requests.ts";
import { limited } from "../../library/client/wait.ts";
import {
  costOfPage,
  pageOfRanges,
  pageRevision,
  type RangeSource,
  rangeTokenOf,
} from "../server/features/directory/range-pages.ts";
import {
  answerBatch,
  answerLookup,
  type LookupSource,
  meansPosition,
} from "../server/features/directory/lookups.ts";
import { costOfRecords, ReadSlices } from "../server/groups/read-slices.ts";
import type * as api from "../../common/wire/api.ts";
import type { CallContext } from "../../common/wire/api-services.ts";
import type { Mirror, Mirrored } from "./mirror.ts";
import { MOMENT_MS, type Relay } from "./relay.ts";
import { relayedAnswer, relayedHeader, stalenessOf, type Upstream } from "./upstream.ts";

type Answered<Answer> = Promise<Result<Answer, api.Refusal>>;

interface ReadRequest extends api.ShardChoice {
  readonly read: api.ReadOptions;
  readonly pageToken?: string;
}

/** The two ways to an answer. */
interface Ways<Request, Answer> {
  /** So many keys are looked up. */
  readonly keys: number;
  /** As in read-slices.ts. */
  readonly cost: number;
  readonly ask: Call<Request, Answer>;
  /** undefined: the copy cannot say. */
  readonly fromCopy: (
    mirror: Mirror,
    keyspace: RangeSource<Mirrored>,
  ) => Result<Answer, api.Refusal> | undefined;
}

/** Keys that were looked up in the copy, and that were asked upstream, answered or not. */
export type LookupCounts = Record<"cache" | "directory", number>;

export type Reads = Pick<
  RouterReads,
  | "lookup"
  | "lookupBatch"
  | "listRanges"
  | "getRange"
  | "listNodes"
  | "listKeyspaces"
  | "reportKeyRules"
  | "reportLinks"
  | "reportUnreachable"
>;

/**
 * The reads of one shard. Contexts must count down (`countdown`): a read may wait several times.
 */
export class RouterReads {
  readonly lookups: LookupCounts;
  readonly #upstream: Upstream;
  readonly #relay: Relay;
  readonly #slices: ReadSlices;
  /** The highest revision of an answer that was passed on. */
  #handedOn = 0 as Revision;

  constructor(upstream: Upstream, relay: Relay, lookups: LookupCounts) {
    this.lookups = lookups;
    this.#upstream = upstream;
    this.#relay = relay;
    this.#slices = new ReadSlices(upstream.timers);
  }

  lookup(request: api.LookupRequest, context: CallContext): Answered<api.LookupAnswer> {
    return this.#read(request, context, {
      keys: 1,
      cost: 1,
      // Without the group it is batched with others, and the server finds the shard again.
      ask: (one, options) =>
        this.#upstream.client.directory.lookup({ ...this.#marked(one), group: undefined }, options),
      fromCopy: (mirror, keyspace) => {
        const source = this.#sourceOf(mirror, keyspace);
        return source && answerLookup(source, request);
      },
    });
  }

  lookupBatch(
    request: api.LookupBatchRequest,
    context: CallContext,
  ): Answered<api.LookupBatchAnswer> {
    return this.#read(request, context, {
      keys: request.keys.length,
      cost: costOfRecords(request.keys.length),
      ask: (one, options) =>
        this.#upstream.client.directory.lookupBatch(this.#marked(one), options),
      fromCopy: (mirror, keyspace) => {
        const source = this.#sourceOf(mirror, keyspace);
        return source && answerBatch(source, request);
      },
    });
  }

  listRanges(request: api.ListRangesRequest, context: CallContext): Answered<api.ListRangesAnswer> {
    return this.#read(request, context, {
      keys: 0,
      cost: costOfPage(request) + this.#costOfUndoing(request),
      ask: this.#upstream.client.directory.listRanges,
      fromCopy: (mirror, keyspace) => {
        const token = rangeTokenOf(request, keyspace.keyspaceId);
        if (!token.ok) return token;
        const { history } = mirror;
        const revision = pageRevision(token.value) ?? history.revision;
        if (revision < history.floor || revision > history.revision) return undefined;
        const page = pageOfRanges(keyspace, request, revision);
        if (!page.ok) return page;
        const { nextPageToken, records } = page.value;
        const ranges = records.map(({ told }) => told);
        return ok({ ...this.#stamp(mirror, revision), ranges, nextPageToken });
      },
    });
  }

  /** Never from the copy: no watch tells how much of a lease is left. */
  getRange(request: api.GetRangeRequest, context: CallContext): Answered<api.GetRangeAnswer> {
    return this.#passOn(request, context, {
      keys: 0,
      ask: this.#upstream.client.directory.getRange,
    });
  }

  async listNodes(
    request: api.ListNodesRequest,
    context: CallContext,
  ): Answered<api.ListNodesAnswer> {
    const options = { deadlineMs: context.timeoutMs, signal: context.signal };
    const answer = await relayedAnswer(this.#upstream.client.directory.listNodes(request, options));
    const isAhead = answer.ok && answer.value.header.revision > this.#relay.keyspaces.revision;
    if (isAhead) await this.#refreshKeyspaces(context);
    return answer;
  }

  /** After a follower's answer the upstream client knows the leader, so a repeat reaches it. */
  reportUnreachable(
    report: api.ReportUnreachableRequest,
    { signal, timeoutMs: deadlineMs }: CallContext,
  ): Answered<api.ReportUnreachableAnswer> {
    const { directory } = this.#upstream.client;
    return relayedAnswer(directory.reportUnreachable(report, { deadlineMs, signal }));
  }

  reportLinks(
    report: api.ReportLinksRequest,
    { signal, timeoutMs: deadlineMs }: CallContext,
  ): Answered<api.ReportLinksAnswer> {
    const { directory } = this.#upstream.client;
    return relayedAnswer(directory.reportLinks(report, { deadlineMs, signal }));
  }

  reportKeyRules(
    report: api.ReportKeyRulesRequest,
    { signal, timeoutMs: deadlineMs }: CallContext,
  ): Answered<api.ReportKeyRulesAnswer> {
    const { directory } = this.#upstream.client;
    return relayedAnswer(directory.reportKeyRules(report, { deadlineMs, signal }));
  }

  async listKeyspaces(
    request: api.ListKeyspacesRequest,
    context: CallContext,
  ): Answered<api.ListKeyspacesAnswer> {
    const { keyspaces } = this.#relay;
    const isPresent = keyspaces.isReachable && (await this.#refreshKeyspaces(context));
    return keyspaces.page(request, isPresent);
  }

  /** The library would otherwise refuse an older client's unmarked positions. */
  #marked<Request extends api.LookupRequest | api.LookupBatchRequest>(request: Request): Request {
    return { ...request, isPosition: meansPosition(request, this.#relay.keyspaces.fleetVersion) };
  }

  #sourceOf(
    mirror: Mirror,
    { held, keyspaceId, ranges }: RangeSource<Mirrored>,
  ): LookupSource<Mirrored> | undefined {
    const listed = this.#relay.keyspaces.byId(keyspaceId);
    if (listed === undefined) return undefined;
    const { hashFunction } = listed;
    return {
      stamp: this.#stamp(mirror),
      hashFunction,
      fleetVersion: this.#relay.keyspaces.fleetVersion,
      held,
      ranges,
      toRoute: (r) => mirror.routeTo(r),
    };
  }

  /** All that has changed since a list's first page is undone for each later one. */
  #costOfUndoing(request: api.ListRangesRequest): number {
    const { mirror } = this.#relay;
    const keyspace = mirror?.keyspace(request.keyspace);
    const token = keyspace && rangeTokenOf(request, keyspace.keyspaceId);
    if (mirror === undefined || token?.ok !== true || !token.value?.revision) return 0;
    return costOfRecords(mirror.history.looksAfter(token.value.revision));
  }

  async #refreshKeyspaces(context: CallContext): Promise<boolean> {
    const { timers } = this.#upstream;
    const ended = await limited(this.#relay.keyspaces.refresh(), timers, momentOf(context));
    return ended.kind === "answered" && ended.value === undefined;
  }

  async #read<
    Request extends ReadRequest & { readonly keyspace: string },
    Answer extends api.ReadAnswer,
  >(request: Request, context: CallContext, ways: Ways<Request, Answer>): Answered<Answer> {
    const relay = this.#relay;
    const isOwn = (request.group ?? relay.group) === relay.group;
    if (!isOwn || !(await this.#suffices(request.read, context)))
      return this.#passOn(request, context, ways);
    // The watch lags, and this caller may be one that has seen more. If upstream does not answer
    // either, the copy is still good for all the others.
    if (!relay.has(this.#handedOn) && relay.keyspaces.isReachable) {
      const answer = await this.#passOn(request, context, ways, momentOf(context));
      if (answer.ok) return answer;
    }
    await this.#slices.turn(ways.cost);
    const { mirror } = relay;
    const keyspace = mirror?.keyspace(request.keyspace);
    const answer = mirror && keyspace && ways.fromCopy(mirror, keyspace);
    if (answer === undefined) return this.#passOn(request, context, ways);
    this.lookups.cache += ways.keys;
    return answer;
  }

  #suffices(read: api.ReadOptions, context: CallContext): boolean | Promise<boolean> {
    switch (read.kind) {
      case "linearizable":
        return false;
      case "atLeast":
        if ((read.group ?? this.#relay.group) !== this.#relay.group) return false;
        return this.#relay.reach(read.revision, momentOf(context));
      case "local":
        return this.#relay.stalenessMs <= (read.maxStalenessMs ?? Infinity);
    }
  }

  async #passOn<Request extends ReadRequest, Answer extends api.ReadAnswer>(
    request: Request,
    context: CallContext,
    { ask, keys }: Pick<Ways<Request, Answer>, "ask" | "keys">,
    deadlineMs = context.timeoutMs,
  ): Answered<Answer> {
    const { clock } = this.#upstream;
    const { confirmed } = this.#relay;
    const sentAtMs = clock.nowMs();
    this.lookups.directory += keys;
    const answer = await relayedAnswer(ask(request, { deadlineMs, signal: context.signal }));
    if (!answer.ok) return answer;
    const { group, revision } = answer.value.header;
    // A keyspace that is not listed here yet may be in any shard.
    const isOwn = group === this.#relay.group;
    if (isOwn) await this.#relay.reach(revision, momentOf(context));
    if (isOwn && revision > this.#handedOn) this.#handedOn = revision;
    const atMs = Math.max(
      sentAtMs - ageWhenAskedMs(request, answer.value),
      isOwn && revision >= confirmed.revision ? confirmed.atMs : -Infinity,
    );
    const staleness = stalenessOf(answer.value.staleness?.revisions ?? 0, clock.nowMs() - atMs);
    return ok({ ...answer.value, staleness });
  }

  #stamp({ header, history }: Mirror, revision = history.revision): api.ReadAnswer {
    const { confirmed, stalenessMs } = this.#relay;
    const seen = this.#upstream.client.seenRevision(header.group) ?? revision;
    const ageMs = revision >= confirmed.revision ? stalenessMs : Infinity;
    return {
      header: { ...relayedHeader(header), revision },
      staleness: stalenessOf(seen - revision, ageMs),
    };
  }
}

/** At most, by what was asked for and what upstream said; Infinity: neither tells. */
function ageWhenAskedMs(
  { pageToken = "", read }: ReadRequest,
  { staleness }: api.ReadAnswer,
): number {
  if (pageToken !== "") return Infinity;
  if (read.kind === "linearizable") return 0;
  const boundMs = read.kind === "local" ? read.maxStalenessMs : undefined;
  // A server tells when its position was confirmed, even if it has yet to apply that.
  const saidMs = staleness?.revisions === 0 ? staleness.confirmedMsAgo : undefined;
  return Math.min(boundMs ?? Infinity, saidMs ?? Infinity);
}

/** Leaves the caller time for what comes after. */
function momentOf({ timeoutMs }: CallContext): number {
  return Math.min(MOMENT_MS, timeoutMs / 2);
}
