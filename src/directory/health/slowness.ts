/**
 * Which servers are slow or half connected, judged from what they measure (decision 0071). A server
 * is named only if its figure is bad in itself and much worse than that of its peers.
 */

import type { ServerId } from "../../common/base/brands.ts";
import type { ServerVitals } from "../../common/wire/rpcs/cluster/status.ts";
import type { Finding } from "./problems.ts";

/** A sync, a round trip or a pause below this is never a problem. */
export const SLOW_MS = 200;
/** A disk or a link that has completed nothing for this long counts as lost. */
export const HUNG_MS = 5_000;
/** A server that answers at all answers one of the probes in this time, unless it pauses. */
export const QUIET_MS = 1_500;
const MUCH_SLOWER = 4;
const PAUSED_PERCENT_MIN = 20;

export interface Slowness {
  readonly findings: readonly Finding[];
  /** These servers acknowledge no write. */
  readonly hungIds: ReadonlySet<ServerId>;
  /** One end of each cut link. The servers that remain all reach each other. */
  readonly cutIds: ReadonlySet<ServerId>;
}

/** A link that is slow or cut, as its end `from` has measured it. */
interface BadLink {
  readonly from: ServerId;
  readonly to: ServerId;
  readonly cause: string;
}

export function slowness(servers: readonly ServerVitals[]): Slowness {
  const stalls = [...stallFindings(servers)];
  // A blocked event loop also delays its answers, which is no fault of the network.
  const steady = servers.filter((one) => !stalls.some(isAbout(one.serverId)));
  const cuts = [...cutLinks(steady)];
  const cutIds = new Set<ServerId>();
  for (const link of cuts) {
    if (!cutIds.has(link.from) && !cutIds.has(link.to))
      cutIds.add(Math.max(...blamedEnds(link, cuts)) as ServerId);
  }
  return {
    findings: [
      ...diskFindings(servers),
      ...stalls,
      ...linkFindings("linkCut", cuts),
      ...slowLinkFindings(steady),
    ],
    hungIds: new Set(servers.filter(isHung).map(({ serverId }) => serverId)),
    cutIds,
  };
}

/** Why a server should get no calls. While all disks hang alike, no other server is better. */
export function hungDiskText([own, ...peers]: readonly ServerVitals[]): string | undefined {
  if (own === undefined || !isHung(own)) return undefined;
  const isAlike = (peer: ServerVitals): boolean => MUCH_SLOWER * diskMs(peer) > diskMs(own);
  return peers.length > 0 && peers.every(isAlike) ? undefined : diskText(own);
}

/** The time of a sync and a round trip together, where they are fastest in the cluster. */
export function commonDelayMs(servers: readonly ServerVitals[]): number {
  const trips = servers.flatMap(({ links }) => links.map(({ roundTripMs }) => roundTripMs));
  return leastOf(servers.map(({ syncMs }) => syncMs)) + leastOf(trips);
}

/** The same where they are slowest, which a call may have to wait for. */
export function worstDelayMs(servers: readonly ServerVitals[]): number {
  const trips = servers.flatMap(({ links }) => links.map(({ roundTripMs }) => roundTripMs));
  return Math.max(0, ...servers.map(({ syncMs }) => syncMs)) + Math.max(0, ...trips);
}

/** Of two middle values it takes the lower, and of no values 0. */
export function medianOf(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[(values.length - 1) >> 1] ?? 0;
}

/** A figure of 0 has not been measured yet. */
function leastOf(figures: readonly number[]): number {
  const known = figures.filter((ms) => ms > 0);
  return known.length === 0 ? 0 : Math.min(...known);
}

function isAbout(serverId: ServerId): (finding: Finding) => boolean {
  return ({ kind, subject }) => kind !== "clusterSlow" && subject === String(serverId);
}

function diskMs({ pendingSyncMs, syncMs }: ServerVitals): number {
  return Math.max(pendingSyncMs, syncMs);
}

function isHung(server: ServerVitals): boolean {
  return diskMs(server) >= HUNG_MS;
}

function diskText({ pendingSyncMs, syncMs }: ServerVitals): string {
  return pendingSyncMs >= Math.max(HUNG_MS, syncMs)
    ? `a sync has not returned for ${timeText(pendingSyncMs)}`
    : `a sync takes ${timeText(syncMs)}`;
}

function* diskFindings(servers: readonly ServerVitals[]): Generator<Finding> {
  const measured = servers.filter((one) => one.syncMs > 0 || isHung(one));
  const figureOf = (one: ServerVitals): number => (isHung(one) ? diskMs(one) : one.syncMs);
  const bestMs = leastOf(measured.map(figureOf));
  for (const server of measured) {
    const peers = measured.filter((one) => one !== server).map(figureOf);
    const beside = peers.length === 0 ? "" : `, against ${spreadText(peers)} on the other servers`;
    const found = { subject: String(server.serverId), cause: diskText(server) + beside };
    if (isHung(server)) yield { kind: "diskHung", ...found };
    else if (isOutlier(server.syncMs, bestMs)) yield { kind: "diskSlow", ...found };
  }
  const working = measured.filter((one) => !isHung(one)).map(figureOf);
  if (bestMs >= SLOW_MS && working.length > 0 && measured.length === servers.length) {
    yield { kind: "clusterSlow", subject: "disks", cause: `a sync takes ${spreadText(working)}` };
  }
}

function isOutlier(ms: number, bestMs: number): boolean {
  return ms >= SLOW_MS && ms >= MUCH_SLOWER * bestMs;
}

function* stallFindings(servers: readonly ServerVitals[]): Generator<Finding> {
  const least = Math.min(...servers.map(({ pausedPercent }) => pausedPercent));
  for (const server of servers) {
    const { pausedPercent, pauseMs, serverId } = server;
    if (pausedPercent < Math.max(PAUSED_PERCENT_MIN, MUCH_SLOWER * least)) continue;
    const peers = servers.filter((one) => one !== server).map((one) => one.pausedPercent);
    const cause =
      `its event loop is blocked for ${timeText(pauseMs)} at a time and ${pausedPercent}% ` +
      `of the time, against ${medianOf(peers)}% on the other servers`;
    yield { kind: "serverStalls", subject: String(serverId), cause };
  }
  if (servers.length > 0 && least >= PAUSED_PERCENT_MIN) {
    const cause = `each is blocked for at least ${least}% of the time`;
    yield { kind: "clusterSlow", subject: "event loops", cause };
  }
}

function* cutLinks(servers: readonly ServerVitals[]): Generator<BadLink> {
  for (const { links, serverId: from } of servers) {
    for (const { losingMs, serverId: to, silentMs } of links) {
      // The time before a peer started says nothing about the link.
      const upMs = servers.find(({ serverId }) => serverId === to)?.uptimeMs ?? 0;
      const ms = Math.min(upMs, Math.max(silentMs, losingMs));
      if (ms < HUNG_MS) continue;
      const what = silentMs >= HUNG_MS ? "no answer" : "none of the Raft messages";
      const cause = `server ${from} has had ${what} from server ${to} for ${timeText(ms)}`;
      yield { from, to, cause };
    }
  }
}

function* slowLinkFindings(servers: readonly ServerVitals[]): Generator<Finding> {
  const ids = new Set(servers.map(({ serverId }) => serverId));
  const measured = servers.flatMap(({ links, serverId: from }) =>
    links
      .filter((one) => ids.has(one.serverId) && one.roundTripMs > 0 && one.silentMs < HUNG_MS)
      .map(({ roundTripMs: ms, serverId: to }) => ({ from, to, ms })),
  );
  const times = measured.map(({ ms }) => ms);
  const bestMs = leastOf(times);
  const usual = spreadText(times.filter((ms) => !isOutlier(ms, bestMs)));
  const slow = measured
    .filter(({ ms }) => isOutlier(ms, bestMs))
    .map(({ from, ms, to }) => {
      const trip = `a round trip from server ${from} to server ${to} takes ${timeText(ms)}`;
      return { from, to, cause: `${trip}, against ${usual} on other links` };
    });
  yield* linkFindings("linkSlow", slow);
  if (bestMs >= SLOW_MS)
    yield { kind: "clusterSlow", subject: "links", cause: `a round trip takes ${usual}` };
}

function linkFindings(kind: "linkCut" | "linkSlow", links: readonly BadLink[]): Finding[] {
  return links.flatMap((link) =>
    blamedEnds(link, links).map((end) => ({ kind, subject: String(end), cause: link.cause })),
  );
}

/** The end that has bad links to more peers. If that does not tell them apart, both are named. */
function blamedEnds({ from, to }: BadLink, links: readonly BadLink[]): ServerId[] {
  const peerCount = (id: ServerId): number =>
    new Set(links.flatMap((one) => (one.from === id ? one.to : one.to === id ? one.from : [])))
      .size;
  const lead = peerCount(from) - peerCount(to);
  return lead === 0 ? [from, to] : [lead > 0 ? from : to];
}

function spreadText(times: readonly number[]): string {
  const [least, most] = [timeText(Math.min(...times)), timeText(Math.max(...times))];
  return least === most ? least : `${least} to ${most}`;
}

function timeText(ms: number): string {
  return ms < 1_000 ? `${ms}ms` : `${(ms / 1_000).toFixed(ms < 10_000 ? 1 : 0)}s`;
}
