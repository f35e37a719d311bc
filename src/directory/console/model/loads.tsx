// The load of a keyspace, joined from the answers of its shards, and its hot keys as
// `cadastre top keys` prints them.
import { EMPTY_BYTES, hexToBytes } from "../../../common/base/bytes.ts";
import { unnamedKeyText } from "../../../common/keys/bound-text.ts";
import { keyToText } from "../../../common/keys/text.ts";
import type { Answer, BusyKey, Keyspace, Load, Query } from "../records.tsx";
import { boundText } from "./bounds.tsx";
import { SAMPLED_KEY_BYTES_MAX } from "../../../common/base/usage.ts";
import { percentagesOfRate } from "../../../common/base/text/percentages.ts";

/** A shard's leader reports at most this many ranges, and as many keys. */
export const BUSIEST_MAX = 200;

export interface HotKey {
  readonly keyspace: string;
  readonly text: string;
  readonly rangeId: string;
  readonly nodeId: string;
  readonly requestsPerSecond: number;
  /** This is the key's share of the requests to its keyspace. */
  readonly percent: number;
}

/** Returns one query of `getLoad` for each shard that holds a part of the keyspace. */
export function loadQueries({ group, name, spans }: Keyspace): Query[] {
  return (spans.length > 0 ? spans : [{ group }]).map((part) => ({
    keyspace: name,
    group: String(part.group),
    limit: String(BUSIEST_MAX),
    askLeader: "true",
  }));
}

export function joinLoads(parts: readonly Load[]): Load {
  return {
    isLeader: parts.every(({ isLeader }) => isLeader),
    isWarm: parts.every(({ isWarm }) => isWarm),
    requestsPerSecond: String(parts.reduce((sum, part) => sum + Number(part.requestsPerSecond), 0)),
    ranges: parts.flatMap(({ ranges }) => ranges),
    keys: parts.flatMap(({ keys }) => keys),
    nodes: parts.flatMap(({ nodes }) => nodes),
  };
}

/** Returns the hot keys of all the given keyspaces, the hottest first, without those at 0/s. */
export function hotKeys(
  sources: readonly { readonly keyspace: Keyspace; readonly load: Answer<Load> }[],
): HotKey[] {
  const keys = sources.flatMap(({ keyspace, load: { value } }) => {
    if (value?.isLeader !== true) return [];
    const rates = value.keys.map((key) => Number(key.requestsPerSecond));
    const percents = percentagesOfRate(rates, Number(value.requestsPerSecond));
    return value.keys.map((key, at) => ({
      keyspace: keyspace.name,
      text: hotKeyText(key, keyspace),
      rangeId: key.rangeId,
      nodeId: key.nodeId,
      requestsPerSecond: Number(key.requestsPerSecond),
      percent: percents[at] ?? 0,
    }));
  });
  return keys
    .filter((key) => key.requestsPerSecond > 0)
    .toSorted((a, b) => b.requestsPerSecond - a.requestsPerSecond);
}

function hotKeyText({ key, name }: BusyKey, { hashFunction, kind }: Keyspace): string {
  if (name !== undefined && name.hex !== "") return boundText(name, "", false);
  const isHashed = kind === "HASH" && hashFunction !== "GIVEN";
  if (isHashed) return unnamedKeyText(hexToBytes(key?.hex ?? "") ?? EMPTY_BYTES);
  return boundText(key, keyToText(EMPTY_BYTES), kind === "HASH");
}

/** Says why the load cannot be read, or returns undefined if it can. */
export function whyUnknown({ problem, value }: Answer<Load>): string | undefined {
  if (problem?.reason === "DENIED")
    return "Hot keys and the load of ranges need the operator role.";
  if (value === undefined) return problem?.message ?? "Waiting for the server.";
  return value.isLeader ? undefined : "Load is unknown: a shard's leader does not answer.";
}

/** Says why these loads have no hot key, or none on the given node. */
export function whyNoHotKeys(loads: readonly Answer<Load>[], nodeId?: string): string {
  const unknown = loads.map(whyUnknown).find((why) => why !== undefined);
  if (unknown !== undefined) return unknown;
  const isAsked = (one: { readonly nodeId: string }): boolean =>
    one.nodeId === (nodeId ?? one.nodeId);
  if (!loads.some(({ value }) => value?.nodes.some(isAsked))) {
    const who = nodeId === undefined ? "No storage node has reported" : "This node has reported no";
    return `${who} load. Storage nodes report every 5 s, and workers never do.`;
  }
  const ranges = loads.flatMap(({ value }) => value?.ranges.filter(isAsked) ?? []);
  if (ranges.some(({ rates }) => Number(rates?.requests) > 0)) {
    return (
      `No single key of up to ${SAMPLED_KEY_BYTES_MAX} bytes has had ` +
      "about a request a second or more in the last minute."
    );
  }
  return nodeId === undefined
    ? "No range has had about a request a second or more in the last minute."
    : "None of this node's ranges is among the busy ones of the last minute.";
}
