// `top ranges`, `top keys`, `top tenants` and `top nodes`: views of the load that a shard's leader
// holds. All come from one GetLoad call per shard of the keyspace.
import { percentagesOfRate } from "../../../common/base/text/percentages.ts";
import { type Bytes, bytesToHex } from "../../../common/base/bytes.ts";
import { type Headroom, headroomOf } from "../../../common/base/headroom.ts";
import type { CallOptions, Client } from "../../../library/client/index.ts";
import { hasTenants } from "../../../common/keys/composite/tenants.ts";
import { unnamedKeyText } from "../../../common/keys/bound-text.ts";
import { isHashed } from "../../../common/keys/position.ts";
import type { GetLoadAnswer, GetLoadRequest, KeyspaceRecord } from "../../../common/wire/api.ts";
import type { JsonValue } from "../../context.ts";
import { findKeyspace } from "../directory/keyspaces.ts";
import { CliError } from "../../messages/failure.ts";
import { keyJson, keyText, spanJson, spanText } from "../../render/keys.ts";
import { groupDigits, tableLines } from "../../render/table.ts";
import { spansOf } from "../../../common/wire/spans.ts";
import { defined } from "../../../common/base/assert.ts";

/** A follower's answer names the leader. After an election, a server may need a second to know. */
const PAUSES_MS = [0, 0, 250, 500, 1_000];
const NUMBER_COLUMNS = new Set(["REQ/S", "SHARE", "MAX REQ/S"]);

type Sleep = (ms: number) => Promise<void>;

interface KeyspaceLoad extends GetLoadAnswer {
  readonly keyspace: KeyspaceRecord;
  readonly limit: number;
}

export type LoadView = (
  load: KeyspaceLoad,
  color: boolean,
) => { json(): JsonValue; text(): string };

export interface LoadFlags {
  readonly keyspace?: string;
  readonly limit: number;
  readonly separator?: string;
  /** The keyspace's own setting then comes first. */
  readonly isDefaultSeparator?: boolean;
}

export async function readLoad(
  client: Client,
  flags: LoadFlags,
  call: CallOptions,
  sleep: Sleep,
): Promise<KeyspaceLoad> {
  const { limit } = flags;
  const keyspace = await findKeyspace(client, flags.keyspace, call);
  const { tenantFields, tenantSeparator: separator } =
    flags.isDefaultSeparator === true && hasTenants(keyspace)
      ? keyspace
      : { tenantSeparator: flags.separator, tenantFields: undefined };
  if (separator !== undefined && keyspace.hashFunction === "given") {
    throw new CliError({
      message: `${keyspace.name} has tokens as keys, which have no prefixes; use \`top keys\``,
    });
  }
  const tenantSeparator = separator === undefined ? undefined : Buffer.from(separator);
  const request = { keyspace: keyspace.name, limit, tenantSeparator, tenantFields };
  const parts = await Promise.all(
    spansOf(keyspace).map(({ group }) => askLeader(client, { ...request, group }, call, sleep)),
  );
  return { ...joinLoads(parts, limit), keyspace, limit };
}

async function askLeader(
  client: Client,
  request: GetLoadRequest,
  call: CallOptions,
  sleep: Sleep,
): Promise<GetLoadAnswer> {
  for (const pauseMs of PAUSES_MS) {
    if (pauseMs > 0) await sleep(pauseMs);
    const answer = await client.ownership.getLoad(request, call);
    if (answer.isLeader) return answer;
  }
  throw new CliError({
    message:
      "only the shard's leader knows the load, and it was not reached; see `cadastre status`",
  });
}

export const rangesView: LoadView = (load, color) => {
  const { kind } = load.keyspace;
  return {
    json: () => ({
      ...summaryJson(load),
      ranges: load.ranges.map(({ nodeId, rates, span, splitKey, ...facts }) => ({
        ...facts,
        nodeId: nodeId || null,
        span: spanJson(span, kind),
        rates: { ...rates },
        splitKey: splitKey === undefined ? null : keyJson(splitKey, kind),
      })),
    }),
    text: () => {
      const cells = rateCells(
        load,
        load.ranges.map(({ rates }) => rates.requests),
      );
      const rows = load.ranges.map(({ isAppendOnly, nodeId, rangeId, span, splitKey }, at) => [
        rangeId,
        spanText(span, kind),
        nodeId || "-",
        ...cells(at),
        isAppendOnly ? "append-only: add buckets" : splitKey ? keyText(splitKey, kind) : "-",
      ]);
      return tableText(load, ["RANGE", "SPAN", "OWNER", "REQ/S", "SHARE", "SPLIT AT"], rows, color);
    },
  };
};

export const keysView: LoadView = (load, color) => {
  const { kind } = load.keyspace;
  return {
    json: () => ({
      ...summaryJson(load),
      keys: load.keys.map(({ name, ...one }) => ({
        ...one,
        key: keyJson(one.key, kind),
        name: name === undefined ? null : keyJson(name, "range"),
        nodeId: one.nodeId || null,
      })),
    }),
    text: () => {
      const cells = rateCells(
        load,
        load.keys.map((one) => one.requestsPerSecond),
      );
      const rows = load.keys.map(({ key, name, nodeId, rangeId }, at) => [
        name === undefined ? unnamedText(key, load.keyspace) : keyText(name, "range"),
        rangeId,
        nodeId || "-",
        ...cells(at),
      ]);
      return tableText(load, ["KEY", "RANGE", "OWNER", "REQ/S", "SHARE"], rows, color);
    },
  };
};

function unnamedText(key: Bytes, { hashFunction, kind }: KeyspaceRecord): string {
  return isHashed(hashFunction) ? unnamedKeyText(key) : keyText(key, kind);
}

export const tenantsView: LoadView = (load, color) => ({
  json: () => ({
    ...summaryJson(load),
    tenants: load.tenants.map((one) => ({ ...one, prefix: keyJson(one.prefix, "range") })),
  }),
  text: () => {
    const cells = rateCells(
      load,
      load.tenants.map((one) => one.requestsPerSecond),
    );
    const rows = load.tenants.map(({ prefix }, at) => [keyText(prefix, "range"), ...cells(at)]);
    return tableText(load, ["TENANT", "REQ/S", "SHARE"], rows, color);
  },
});

export const nodesView: LoadView = (load, color) => {
  const used = headroomOf(load.nodes);
  const nodes = load.nodes
    .toSorted((a, b) => b.requestsPerSecond - a.requestsPerSecond)
    .slice(0, load.limit);
  const disk = diskHeadroom(load);
  return {
    json: () => ({
      ...summaryJson(load),
      nodes: nodes.map((node) => ({ ...node })),
      forecastPercent: load.forecastPercent ?? null,
      capacityUsed: headroomJson(used),
      diskUsed: headroomJson(disk),
    }),
    text: () => {
      const rows = nodes.map(({ maxRequestsPerSecond, nodeId, requestsPerSecond, zone }) => [
        nodeId,
        zone || "-",
        groupDigits(requestsPerSecond),
        maxRequestsPerSecond === 0 ? "-" : groupDigits(maxRequestsPerSecond),
      ]);
      const headroom = used
        ? headroomText("Capacity", used)
        : "Headroom is unknown: every storage node must set maxRequestsPerSecond.";
      const forecast =
        load.forecastPercent === undefined
          ? "A forecast needs six minutes of reports."
          : `In 15 minutes, by the recent trend: ${load.forecastPercent}% of the present load.`;
      const table = tableText(load, ["NODE", "ZONE", "REQ/S", "MAX REQ/S"], rows, color);
      const space = disk ? [headroomText("Disk space", disk)] : [];
      return [table, headroom, ...space, forecast].join("\n");
    },
  };
};

function diskHeadroom({ diskUsed }: KeyspaceLoad): Headroom | undefined {
  if (diskUsed === undefined) return undefined;
  const share = (given = Infinity): number => given / 100;
  return {
    now: share(diskUsed.nowPercent),
    nodeLost: share(diskUsed.nodeLostPercent),
    zoneLost: share(diskUsed.zoneLostPercent),
  };
}

function headroomJson(used: Headroom | undefined): JsonValue {
  if (used === undefined) return null;
  const finite = (share: number): number | null => (share === Infinity ? null : share);
  return {
    now: finite(used.now),
    nodeLost: finite(used.nodeLost),
    zoneLost: finite(used.zoneLost),
  };
}

function headroomText(resource: string, { nodeLost, now, zoneLost }: Headroom): string {
  return (
    `${resource} in use: ${percent(now)} now, ${percent(nodeLost)} with one node lost, ` +
    `${percent(zoneLost)} with one zone lost.`
  );
}

function summaryJson({ isWarm, keyspace, requestsPerSecond }: KeyspaceLoad): {
  readonly [field: string]: JsonValue;
} {
  return { keyspace: keyspace.name, isWarm, requestsPerSecond };
}

function tableText(
  { isWarm, keyspace, nodes, requestsPerSecond }: KeyspaceLoad,
  titles: readonly string[],
  rows: readonly (readonly string[])[],
  color: boolean,
): string {
  if (nodes.length === 0 && rows.length === 0) {
    const who = "they report every 5 s, and workers never do";
    return `${keyspace.name}: no storage node has reported load yet; ${who}.`;
  }
  const window = isWarm ? "over the last minute" : "(less than a minute of reports)";
  const head = `${keyspace.name}: ${groupDigits(requestsPerSecond)} requests/s ${window}`;
  const columns = titles.map((title) =>
    NUMBER_COLUMNS.has(title) ? { title, align: "right" as const } : { title },
  );
  return [head, ...(rows.length === 0 ? [] : tableLines(columns, rows, { color }))].join("\n");
}

/** Returns the rate and the share of each row. */
function rateCells(load: KeyspaceLoad, rates: readonly number[]): (at: number) => string[] {
  const percents = percentagesOfRate(rates, load.requestsPerSecond);
  return (at) => [groupDigits(rates[at] ?? 0), `${percents[at]}%`];
}

function percent(share: number): string {
  return share === Infinity ? "no capacity" : `${Math.round(100 * share)}%`;
}

// The load of a keyspace, from the answers of the shards that hold its spans. A node reports its
// whole load to each shard, so the nodes and the forecast are not added up.

function joinLoads(parts: readonly GetLoadAnswer[], limit: number): GetLoadAnswer {
  const top = <T>(all: readonly T[], rateOf: (one: T) => number): T[] =>
    all.toSorted((a, b) => rateOf(b) - rateOf(a)).slice(0, limit);
  const tenants = new Map<string, GetLoadAnswer["tenants"][number]>();
  for (const { prefix, requestsPerSecond } of parts.flatMap((part) => part.tenants)) {
    const before = tenants.get(bytesToHex(prefix))?.requestsPerSecond ?? 0;
    tenants.set(bytesToHex(prefix), { prefix, requestsPerSecond: before + requestsPerSecond });
  }
  const nodes = new Map(parts.flatMap((part) => part.nodes).map((node) => [node.nodeId, node]));
  const ranges = parts.flatMap((part) => part.ranges);
  const keys = parts.flatMap((part) => part.keys);
  return {
    ...defined(parts[0], "a keyspace has a span"),
    isWarm: parts.every((part) => part.isWarm),
    requestsPerSecond: parts.reduce((sum, part) => sum + part.requestsPerSecond, 0),
    ranges: top(ranges, ({ rates }) => rates.requests),
    keys: top(keys, (one) => one.requestsPerSecond),
    tenants: top([...tenants.values()], (one) => one.requestsPerSecond),
    nodes: [...nodes.values()],
  };
}
