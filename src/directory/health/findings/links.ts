/**
 * Which side of a broken link is at fault (law 39, decision 0142). The leader of a keyspace's first
 * shard keeps each sender's newest report in memory. An owner that somebody cannot reach is a
 * suspect, which the keyspace's proxies then try. If one reaches it, the sender is at fault, and
 * otherwise the owner. No planner reads any of this.
 */

import { ok } from "../../../common/base/result.ts";
import { REPORT_EVERY_MS } from "../../../common/base/usage.ts";
import type { Identity } from "../../../common/tls/identity.ts";
import { LINKS_MAX } from "../../../common/wire/limits.ts";
import type * as api from "../../../common/wire/api.ts";
import { KEY_RULES_REPORT_MS, LINK_REPORT_MS } from "../../../common/wire/rpcs/cluster/problems.ts";
import type { LoadWindows } from "../../balancer/observe/load/windows.ts";
import { nodeProfile, type RootState } from "../../machine/root/state.ts";
import type { Finding } from "../problems.ts";
import { counted } from "../words/phrases.ts";
import { findPart } from "../../server/calls/find-keyspace.ts";
import { headerOf, type ShardGroup } from "../../server/groups/cluster-groups.ts";
import type { Handler } from "../../server/features/serving.ts";
import { hasMissedRenewals } from "./node-findings.ts";

/** One lost report does not end a problem. */
const REPORT_LIFE_MS = 2.5 * LINK_REPORT_MS;
/** A proxy that has missed a report may have stopped, so it stands in for no other. */
const STAND_IN_MS = 1.5 * LINK_REPORT_MS;
/** Every proxy has heard of a suspect within this time, and has tried it. */
const INQUIRY_MS = KEY_RULES_REPORT_MS + 5_000;
/** Two load reports of an owner arrive within this time. */
const LOAD_INQUIRY_MS = 3 * REPORT_EVERY_MS;
const PROXY_LIFE_MS = 2.5 * KEY_RULES_REPORT_MS;
const SENDERS_MAX = 1_024;

interface KeptLink extends api.Link {
  /** Identifies the session, so that a restarted node does not inherit the report. */
  readonly openedRevision: number;
  /** Of the first of the reports in a row that have named it as broken. */
  readonly sinceMs: number;
}

interface Sender extends Pick<api.ReportLinksRequest, "isProxy" | "isReady" | "nodeId"> {
  /** The subject of its problem. */
  readonly name: string;
  readonly atMs: number;
  links: readonly KeptLink[];
}

interface Reports {
  /** The oldest report comes first. */
  readonly senders: Map<string, Sender>;
  /** When a proxy last showed that it could try a suspect. */
  proxyAtMs: number;
}

export interface LinkPlace {
  readonly root: RootState;
  readonly shard: ShardGroup;
  readonly keyspaceId: number;
  readonly nowMs: number;
}

interface Inquiry extends Reports {
  /** By node: the link to it that has been broken longest, and its sender. */
  readonly suspects: ReadonlyMap<string, KeptLink & { readonly sender: Sender }>;
  readonly reachedIds: ReadonlySet<string>;
}

const BY_SHARD = new WeakMap<ShardGroup, Map<number, Reports>>();

export const reportLinks: Handler<"reportLinks"> = async (groups, report, context) => {
  const found = await findPart(groups, { keyspace: report.keyspace }, context);
  if (!found.ok) return found;
  const { keyspaceId, shard } = found.value;
  const root = groups.rootState;
  const { group, isLeader } = shard.access;
  const answer = { header: headerOf(groups, group), isLeader, isCutOff: false, suspects: [] };
  if (!isLeader) return ok(answer);
  const place = { root, shard, keyspaceId, nowMs: groups.clock.nowMs() };
  const sender = keep(place, report, context.caller?.identity);
  if (!sender.isProxy) return ok(answer);
  const inquiry = inquire(place);
  return ok({ ...answer, isCutOff: hasStandIn(inquiry, sender), suspects: toSuspects(inquiry) });
};

/** Notes that the keyspace has a proxy, and returns the owners that it should try. */
export function askProxy(place: LinkPlace): api.Suspect[] {
  reportsOf(place).proxyAtMs = place.nowMs;
  return toSuspects(inquire(place));
}

export function linkFindings(
  root: RootState,
  shard: ShardGroup,
  loads: LoadWindows,
  nowMs: number,
): Finding[] {
  return [...(BY_SHARD.get(shard)?.keys() ?? [])].flatMap((keyspaceId) => {
    const keyspace = shard.state.keyspaces.get(keyspaceId)?.terms.name;
    if (keyspace === undefined) return [];
    const heard = inquire({ root, shard, keyspaceId, nowMs });
    const hasProxy = nowMs - heard.proxyAtMs <= PROXY_LIFE_MS;
    const lone = loneLinks(heard);
    // The sender may be the only proxy. Any other has had its say when the inquiry ends.
    const served = lone
      .filter(({ sinceMs }) => !hasProxy || nowMs - sinceMs >= INQUIRY_MS)
      .filter(({ nodeId, sinceMs }) => loads.hasServedSince(nodeId, sinceMs));
    const reachedIds = new Set([...heard.reachedIds, ...served.map(({ nodeId }) => nodeId)]);
    const inquiry = { ...heard, reachedIds };
    const findings: Finding[] = [];
    for (const sender of inquiry.senders.values()) {
      const [first, ...others] = faultsOf(inquiry, sender);
      if (first === undefined) continue;
      const owners = counted(others.length + 1, "owner");
      const cause = `it cannot reach ${owners} that others reach (${errorOf(first)})`;
      findings.push({ kind: "clientCutOff", subject: sender.name, keyspace, cause });
    }
    for (const [nodeId, link] of inquiry.suspects) {
      if (inquiry.reachedIds.has(nodeId)) continue;
      const isLone = lone.some((one) => one.nodeId === nodeId);
      // A sender that is known to be cut off says nothing about an owner that nobody else uses.
      if (isLone && served.some(({ sender }) => sender === link.sender)) continue;
      if (nowMs - link.sinceMs < (hasProxy ? INQUIRY_MS : isLone ? LOAD_INQUIRY_MS : 0)) {
        const { name, nodeId: senderId } = link.sender;
        const cause = `${senderId ? "node" : "a"} ${name} has reported it (${errorOf(link)})`;
        findings.push({ kind: "linkSuspect", subject: keyspace, keyspace, cause });
        continue;
      }
      const { address, sender } = link;
      const who = sender.nodeId === undefined ? `a ${sender.name}` : "another node";
      const cause = `${who} cannot reach it at ${address} (${errorOf(link)})`;
      const count = shard.state.sessions.get(nodeId)?.held.get(keyspaceId)?.size ?? 0;
      findings.push({ kind: "nodeUnreachable", subject: nodeId, count, cause });
    }
    return findings;
  });
}

function keep(
  place: LinkPlace,
  report: api.ReportLinksRequest,
  identity: Identity | undefined,
): Sender {
  const { nowMs, shard } = place;
  const { isProxy, isReady, senderId } = report;
  const reports = reportsOf(place);
  const { senders } = reports;
  const id = `${identity?.role} ${identity?.name} ${senderId}`;
  const before = senders.get(id)?.links ?? [];
  const nodeId = mayActAs(identity, report.nodeId) ? report.nodeId : undefined;
  const links = report.links.flatMap((link): KeptLink[] => {
    const session = shard.state.sessions.get(link.nodeId);
    if (session === undefined || link.nodeId === nodeId) return [];
    const last = before.find((one) => one.nodeId === link.nodeId && isBroken(one));
    return [{ ...link, openedRevision: session.openedRevision, sinceMs: last?.sinceMs ?? nowMs }];
  });
  const known = [identity?.name, report.process].filter(Boolean).join(" on ");
  const name = nodeId ?? `${isProxy ? "gateway" : "client"} (${known || "unnamed"})`;
  const sender = { name, nodeId, isProxy, isReady, links, atMs: nowMs };
  senders.delete(id);
  if (senders.size >= SENDERS_MAX) {
    const all = [...senders];
    const [spareId = ""] = all.find(([, one]) => !one.links.some(isBroken)) ?? all[0] ?? [];
    senders.delete(spareId);
  }
  senders.set(id, sender);
  if (isProxy) reports.proxyAtMs = nowMs;
  return sender;
}

/** Law 32: only its own credential, or an admin's, speaks for a node. */
function mayActAs(identity: Identity | undefined, nodeId: string | undefined): boolean {
  if (identity === undefined || identity.role === "admin") return true;
  return identity.role === "node" && identity.name === nodeId;
}

/** Drops what has expired or is outdated, and weighs the rest. */
function inquire(place: LinkPlace): Inquiry {
  const reports = reportsOf(place);
  const broken: (KeptLink & { readonly sender: Sender })[] = [];
  const reachedIds = new Set<string>();
  for (const [id, sender] of reports.senders) {
    const isExpired = place.nowMs - sender.atMs > REPORT_LIFE_MS;
    sender.links = isExpired ? [] : sender.links.filter((link) => isOfOwner(place, link));
    // A proxy that is the only suspect has no link to report, but can still stand in for another.
    if (isExpired || (sender.links.length === 0 && !sender.isProxy)) reports.senders.delete(id);
    for (const link of sender.links) {
      if (isBroken(link)) broken.push({ ...link, sender });
      else reachedIds.add(link.nodeId);
    }
  }
  const suspects = new Map<string, (typeof broken)[number]>();
  for (const link of broken.toSorted((a, b) => a.sinceMs - b.sinceMs)) {
    if (suspects.size < LINKS_MAX && !suspects.has(link.nodeId)) suspects.set(link.nodeId, link);
  }
  return { ...reports, suspects, reachedIds };
}

/**
 * The broken links of each sender that is alone in failing to reach several owners. Without another
 * witness, the requests that those owners still get show that others reach them. One such link
 * would prove nothing, because an owner may be serving only its own process.
 */
function loneLinks({ senders }: Inquiry): (KeptLink & { readonly sender: Sender })[] {
  const broken = [...senders.values()].map((sender) =>
    sender.links.filter(isBroken).map((link) => ({ ...link, sender })),
  );
  const counts = new Map<string, number>();
  for (const { nodeId } of broken.flat()) counts.set(nodeId, (counts.get(nodeId) ?? 0) + 1);
  return broken.flatMap((links) => {
    const own = links.filter(({ nodeId }) => counts.get(nodeId) === 1);
    return own.length > 1 ? own : [];
  });
}

/** Whether the link leads to the present address of a process that renews and has ranges. */
function isOfOwner({ keyspaceId, root, shard: { state } }: LinkPlace, link: KeptLink): boolean {
  const session = state.sessions.get(link.nodeId);
  if (session?.openedRevision !== link.openedRevision) return false;
  if (!session.addresses.includes(link.address)) return false;
  if (hasMissedRenewals({ logTimeMs: state.timeMs, shard: state }, session)) return false;
  if ((session.held.get(keyspaceId)?.size ?? 0) > 0) return true;
  const hasOtherShards = (root.cluster?.shardGroups.length ?? 0) > 1;
  return hasOtherShards && !nodeProfile(root, link.nodeId).isDrained;
}

/** The sender's broken links to owners that others reach. */
function faultsOf({ reachedIds }: Inquiry, { links }: Sender): KeptLink[] {
  return links.filter((link) => isBroken(link) && reachedIds.has(link.nodeId));
}

/**
 * Whether a ready proxy reaches the owners that this one should. That proxy is not at fault itself,
 * so it has no stand-in, and stays ready. Gateways and nodes are behind different load balancers.
 */
function hasStandIn(inquiry: Inquiry, sender: Sender): boolean {
  const faults = faultsOf(inquiry, sender);
  if (faults.length === 0) return false;
  return [...inquiry.senders.values()].some((other) => {
    if (!other.isProxy || !other.isReady || sender.atMs - other.atMs > STAND_IN_MS) return false;
    const isOfKind = (other.nodeId === undefined) === (sender.nodeId === undefined);
    if (!isOfKind || faultsOf(inquiry, other).length > 0) return false;
    return faults.every(
      ({ nodeId }) => nodeId === other.nodeId || other.links.some((one) => one.nodeId === nodeId),
    );
  });
}

function toSuspects({ suspects }: Inquiry): api.Suspect[] {
  return [...suspects.values()].map(({ address, nodeId }) => ({ nodeId, address }));
}

function reportsOf({ keyspaceId, shard }: LinkPlace): Reports {
  const byKeyspace = BY_SHARD.get(shard) ?? new Map<number, Reports>();
  const known = byKeyspace.get(keyspaceId);
  if (known !== undefined) return known;
  for (const id of byKeyspace.keys()) if (!shard.state.keyspaces.has(id)) byKeyspace.delete(id);
  const reports = { senders: new Map<string, Sender>(), proxyAtMs: -Infinity };
  BY_SHARD.set(shard, byKeyspace.set(keyspaceId, reports));
  return reports;
}

function isBroken({ why }: api.Link): boolean {
  return why !== undefined;
}

function errorOf({ address, why = "" }: api.Link): string {
  return why.replace(`${address}: `, "");
}
