/**
 * Reads by key over all shards of a keyspace, for servers and routers. Each is made of calls to
 * single shards: it starts where the root's map says, and follows `moved_to` from there. That ends,
 * because a span only ever moves to a newer group.
 */

import { defined } from "../../../../common/base/assert.ts";
import type { GroupId } from "../../../../common/base/brands.ts";
import { type Bytes, compareBytes } from "../../../../common/base/bytes.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import { compareEndKeys, spanContains } from "../../../../common/base/span.ts";
import { positionOf } from "../../../../common/keys/position.ts";
import type * as api from "../../../../common/wire/api.ts";
import { movedTo } from "../../../../common/wire/spans.ts";
import type { Answered } from "../../peers/methods.ts";
import { refuseHeavyRoutes } from "./lookups.ts";
import type { TopLevel } from "./top-level.ts";
import { pageStart, beginsShard, PAGE_BYTES_MAX, pageLimit } from "./range-pages.ts";
import { recordBytes } from "../../calls/records.ts";

/** Calls the shard that the request names; without one, the keyspace's first. */
type AskShard<Request, Answer> = (request: Request) => Answered<Answer>;

interface Item {
  /** In the caller's keys. */
  readonly index: number;
  readonly position: Bytes;
}

interface BatchPart {
  readonly items: readonly Item[];
  readonly answer: api.LookupBatchAnswer;
}

export function lookupAcross(
  top: TopLevel,
  request: api.LookupRequest,
  ask: AskShard<api.LookupRequest, api.LookupAnswer>,
): Answered<api.LookupAnswer> {
  const { hashFunction, spans } = top() ?? {};
  const position = spans && request.hashKey ? positionOf(hashFunction, request.key) : request.key;
  return follow(groupAt(spans, position), request, ask);
}

/** A page that reaches the end of a shard is filled from the next. */
export async function listAcross(
  top: TopLevel,
  request: api.ListRangesRequest,
  ask: AskShard<api.ListRangesRequest, api.ListRangesAnswer>,
): Answered<api.ListRangesAnswer> {
  if (request.group !== undefined) return ask(request);
  const pages: api.ListRangesAnswer[] = [];
  for (let rest = request; ;) {
    const page = await follow(groupAt(top()?.spans, pageStart(rest)), rest, ask);
    if (!page.ok) return page;
    const { nextPageToken } = page.value;
    const endsShard = beginsShard(nextPageToken);
    if (pages.push(page.value) === 1 && !endsShard) return page;
    const ranges = pages.flatMap((one) => one.ranges);
    const bytes = ranges.reduce(
      (sum, { descriptor: { replicas, span }, intendedReplicas }) =>
        sum + recordBytes({ ...span, replicas, intendedReplicas }),
      0,
    );
    const pageSize = pageLimit(request) - ranges.length;
    if (!endsShard || pageSize === 0 || bytes > PAGE_BYTES_MAX / 2) {
      return ok({ ...joinStamps(pages), ranges, nextPageToken, otherHeaders: laterHeaders(pages) });
    }
    rest = { ...request, pageSize, pageToken: nextPageToken };
  }
}

export async function batchAcross(
  top: TopLevel,
  request: api.LookupBatchRequest,
  ask: AskShard<api.LookupBatchRequest, api.LookupBatchAnswer>,
): Answered<api.LookupBatchAnswer> {
  const { hashKeys = false, keys } = request;
  if (request.group !== undefined) return ask(request);
  if (top()?.spans === undefined) {
    const whole = await ask(request);
    if (whole.ok || movedTo(whole.error) === undefined) return whole;
  }
  const { hashFunction, spans } = top() ?? {};
  const positions = hashKeys ? keys.map((key) => positionOf(hashFunction, key)) : keys;
  const byGroup = new Map<GroupId | undefined, Item[]>();
  for (const [index, position] of positions.entries()) {
    const group = groupAt(spans, position);
    if (!byGroup.has(group)) byGroup.set(group, []);
    byGroup.get(group)?.push({ index, position });
  }
  const parts: BatchPart[] = [];
  const askPart = async (
    group: GroupId | undefined,
    items: readonly Item[],
  ): Promise<api.Refusal | undefined> => {
    if (items.length === 0) return undefined;
    const answer = await ask({
      ...request,
      group,
      keys: items.map(({ index }) => keys[index] as Bytes),
    });
    if (answer.ok) return void parts.push({ items, answer: answer.value });
    const next = movedTo(answer.error);
    const from = items[Number(answer.error.metadata["item"])]?.position;
    if (next === undefined || from === undefined) return renumbered(answer.error, items);
    const stays = ({ position }: Item): boolean => compareBytes(position, from) < 0;
    const gone = items.filter((item) => !stays(item));
    return (await askPart(next, gone)) ?? askPart(group, items.filter(stays));
  };
  const errors = await Promise.all([...byGroup].map(([group, items]) => askPart(group, items)));
  const error = errors.find((one) => one !== undefined);
  return error === undefined ? joinBatch(parts, hashKeys ? positions : undefined) : failed(error);
}

/** Asks twice if there are several shards: their range counts decide who gets how many buckets. */
export async function summarizeAcross(
  top: TopLevel,
  request: api.SummarizeRangesRequest,
  ask: AskShard<api.SummarizeRangesRequest, api.SummarizeRangesAnswer>,
): Answered<api.SummarizeRangesAnswer> {
  if (request.group !== undefined) return ask(request);
  const { endKey } = request.span;
  const walk = async (shares: readonly number[]): Answered<api.SummarizeRangesAnswer[]> => {
    const parts: api.SummarizeRangesAnswer[] = [];
    let startKey: Bytes | undefined = request.span.startKey;
    while (startKey !== undefined && compareEndKeys(startKey, endKey) < 0) {
      const rest: api.SummarizeRangesRequest = {
        ...request,
        span: { startKey, endKey },
        buckets: shares[parts.length] ?? 1,
      };
      const part = await follow(groupAt(top()?.spans, rest.span.startKey), rest, ask);
      if (!part.ok) return part;
      parts.push(part.value);
      startKey = part.value.buckets.at(-1)?.span.endKey;
    }
    return ok(parts);
  };
  const counted = await walk([request.buckets]);
  const isSplit = counted.ok && counted.value.length > 1;
  const parts = isSplit ? await walk(bucketShares(counted.value, request.buckets)) : counted;
  if (!parts.ok) return parts;
  return ok({ ...joinStamps(parts.value), buckets: parts.value.flatMap(({ buckets }) => buckets) });
}

function bucketShares(parts: readonly api.SummarizeRangesAnswer[], buckets: number): number[] {
  const counts = parts.map((part) => part.buckets.reduce((sum, one) => sum + one.rangeCount, 0));
  const total = counts.reduce((sum, count) => sum + count, 0);
  const spare = Math.max(0, buckets - counts.length);
  return total <= buckets ? counts : counts.map((count) => 1 + Math.floor((spare * count) / total));
}

function groupAt(spans: api.KeyspaceRecord["spans"], position: Bytes): GroupId | undefined {
  return spans?.find(({ span }) => spanContains(span, position))?.group;
}

async function follow<Request extends api.ShardChoice, Answer>(
  first: GroupId | undefined,
  request: Request,
  ask: AskShard<Request, Answer>,
): Answered<Answer> {
  if (request.group !== undefined) return ask(request);
  for (let group = first; ;) {
    const answer = await ask(group === undefined ? request : { ...request, group });
    group = answer.ok ? undefined : movedTo(answer.error);
    if (group === undefined) return answer;
  }
}

/** A shard names a bad key by its place in the part that it was sent. */
function renumbered(error: api.Refusal, items: readonly Item[]): api.Refusal {
  const named = /^keys\[(\d+)\]$/.exec(error.field ?? "");
  if (named === null) return error;
  const field = `keys[${items[Number(named[1])]?.index}]`;
  return { ...error, field, message: error.message.replace(named[0], field) };
}

function joinBatch(
  parts: readonly BatchPart[],
  positions: readonly Bytes[] | undefined,
): Result<api.LookupBatchAnswer, api.Refusal> {
  const inOrder = parts.toSorted((a, b) => compareBytes(anyPosition(a), anyPosition(b)));
  const routes: api.Route[] = [];
  const routeOfKey: number[] = [];
  for (const { answer, items } of inOrder) {
    for (const [at, { index }] of items.entries()) {
      routeOfKey[index] = routes.length + defined(answer.routeOfKey[at], "each key has a route");
    }
    routes.push(...answer.routes);
  }
  const heavy = refuseHeavyRoutes(routes);
  if (heavy !== undefined) return failed(heavy);
  const answers = inOrder.map(({ answer }) => answer);
  const otherHeaders = laterHeaders(answers);
  return ok({ ...joinStamps(answers), routes, routeOfKey, positions, otherHeaders });
}

function anyPosition({ items }: BatchPart): Bytes {
  return defined(items[0], "a part has a key").position;
}

function laterHeaders(answers: readonly api.ReadAnswer[]): api.Header[] | undefined {
  return answers.length > 1 ? answers.slice(1).map(({ header }) => header) : undefined;
}

/** The first header, and the largest staleness. */
function joinStamps(answers: readonly api.ReadAnswer[]): api.ReadAnswer {
  const { header } = defined(answers[0], "a read asks at least one shard");
  const all = answers.flatMap(({ staleness }) => staleness ?? []);
  if (all.length === 0) return { header, staleness: undefined };
  const revisions = Math.max(...all.map((one) => one.revisions));
  const ageMs = Math.max(...all.map((one) => one.confirmedMsAgo ?? Infinity));
  return { header, staleness: { revisions, confirmedMsAgo: ageMs < Infinity ? ageMs : undefined } };
}
