/**
 * Law 43, as properties 47 to 49: what must hold while one gray failure lasts. Lost leases are
 * judged at once, and the rest at the end of the run.
 */

import type { SeatEvent } from "../../../src/library/fence/seat-events.ts";
import type { Problem } from "../../../src/common/wire/api.ts";
import type { OwnerProcess } from "../actors/owner.ts";
import { must } from "../properties/must.ts";
import { type Act, ACTS, type Probe, type Sample } from "./probe.ts";
import { isTooMuch, type Scenario } from "./scenarios.ts";
import { LEASE_MS } from "./shape.ts";

/** The time that the cluster has to notice a fault. */
export const NOTICE_MS = 30_000;
/** After that, this share of calls is quick. The rest may meet a slow member's next trial. */
const QUICK_SHARE = 0.9;
const QUICK_MS = 400;
/** A hand-over is this many calls in a row, with the probe's own. */
const HAND_OVER_CALLS = 8;
/** Balancing may still move a range. */
const UNSERVED_SHARE = 0.05;
/** One slow member is given its role back this often at most, each time at two elections. */
const TRIALS_MAX = 2;

const BLAMES: ReadonlySet<string> = new Set([
  "diskHung",
  "diskSlow",
  "linkCut",
  "linkSlow",
  "serverStalls",
  "serverDown",
]);

export interface Observed {
  readonly scenario: Scenario;
  readonly severity: number;
  readonly groups: number;
  readonly beganMs: number;
  readonly endedMs: number;
  readonly samples: readonly Sample[];
  readonly unserved: Probe["unserved"];
  /** Since the fault began, and since the time to notice it was over. */
  readonly elections: { readonly all: number; readonly late: number };
}

/** Property 47. */
export class LeaseJudge {
  /** Those that may lose no lease. */
  sound: readonly OwnerProcess[] = [];
  /** The grants whose owners were asked to hand them over. */
  readonly #asked = new Set<string>();

  onEvent(node: OwnerProcess, event: SeatEvent): void {
    if (!this.sound.includes(node) || !("epoch" in event)) return;
    const grant = `${event.rangeId}@${event.epoch}`;
    if (event.kind === "handingOver") this.#asked.add(grant);
    const why = event.kind === "ended" ? event.why : undefined;
    // A release that is sent twice is refused the second time.
    const isKept = why === undefined || why === "handedOver";
    const isRepeat = why === "refused" && this.#asked.has(grant);
    const isLoss = event.kind === "expired" || !(isKept || isRepeat);
    must(!isLoss, 47, `${node.name} has lost a lease through no fault of its own`);
  }
}

export function judgeRun(observed: Observed): void {
  for (const act of ACTS) judgeSpeed(observed, act);
  judgeGaps(observed);
  judgeService(observed);
  judgeElections(observed);
}

/** Property 48: once the fault was noticed, no call fails and nearly all are quick. */
function judgeSpeed({ scenario, severity, samples, beganMs, endedMs }: Observed, act: Act): void {
  const callMs = QUICK_MS + (scenario.callsTake ?? 0) * severity;
  const limitMs = act === "hand-over" ? HAND_OVER_CALLS * callMs : callMs;
  const judged = samples.filter(
    (one) =>
      one.act === act && one.startMs >= beganMs + NOTICE_MS && one.startMs < endedMs - limitMs,
  );
  must(judged.length > 0, 48, `a ${act} does not end`);
  const failed = judged.filter(({ failure }) => failure !== undefined);
  must(failed.length === 0, 48, `${failed.length} ${act}s failed: ${failed[0]?.failure}`);
  const times = judged.map(({ startMs, endMs }) => endMs - startMs).toSorted((a, b) => a - b);
  const usualMs = times[Math.ceil(QUICK_SHARE * times.length) - 1] ?? 0;
  const what = `a tenth of the ${act}s take ${Math.round(usualMs)} ms or more`;
  must(usualMs <= limitMs, 48, `${what}, and ${Math.round(limitMs)} are allowed`);
}

/** Property 48: writes never stop for as long as a lease, not even at first. */
function judgeGaps({ samples, beganMs, endedMs }: Observed): void {
  const ends = samples
    .filter(
      ({ act, failure, endMs }) => act === "write" && failure === undefined && endMs > beganMs,
    )
    .map(({ endMs }) => Math.min(endMs, endedMs));
  let lastMs = beganMs;
  for (const endMs of [...ends.toSorted((a, b) => a - b), endedMs]) {
    must(endMs - lastMs < LEASE_MS, 48, `no write succeeds for ${Math.round(endMs - lastMs)} ms`);
    lastMs = endMs;
  }
}

/**
 * Property 48: every key is served. A node that cannot keep its leases is left to
 * test/library/api/node/lapsing.test.ts, because these nodes are bare seats, which report no
 * readiness.
 */
function judgeService({ unserved, beganMs, scenario, severity }: Observed): void {
  if (isTooMuch(scenario, severity)) return;
  const late = unserved.filter(({ atMs }) => atMs >= beganMs + NOTICE_MS);
  const share = late.filter((look) => look.share > 0).length / late.length;
  const what = `some key has no owner ${Math.round(100 * share)} % of the time`;
  must(share <= UNSERVED_SHARE, 48, what);
}

/** Property 49: the verdict blames no sound server, and begins with one that is plainly unwell. */
export function judgeVerdict(
  problems: readonly Problem[],
  { at, killsLeader, name, namedFrom = Infinity }: Scenario,
  { serverId, severity }: { readonly serverId: number; readonly severity: number },
): void {
  const listed = problems.map(({ kind, subject }) => `${kind} ${subject}`).join(", ");
  const blames = problems.filter(({ kind }) => BLAMES.has(kind));
  const blamed = [...new Set(blames.map(({ subject }) => subject))];
  const isAtServer = at === "leader" || at === "follower" || killsLeader === true;
  // A single bad link names both of its ends, and loss may show on only one link at a time.
  const isOneLink = name.endsWith("-loss") && blamed.length === 2 && blamed.includes(`${serverId}`);
  const isFair =
    name.endsWith("-cut") || isOneLink || blamed.every((id) => isAtServer && id === `${serverId}`);
  must(isFair, 49, `the verdict blames a sound server: ${listed}`);
  if (severity < namedFrom) return;
  const first = problems.find(({ kind }) => kind !== "noQuorum" && kind !== "noLeader");
  const isNamed = BLAMES.has(first?.kind ?? "") && first?.subject === `${serverId}`;
  must(isNamed, 49, `the verdict does not begin with server ${serverId}: ${listed || "healthy"}`);
}

/** Property 49: leaders stay where no server is at fault, and come to rest where one is. */
function judgeElections({ scenario, elections, groups }: Observed): void {
  const { at, killsLeader, mayElect } = scenario;
  if (at === "leader" || at === "follower") {
    must(elections.late <= 2 * TRIALS_MAX * groups, 49, `${elections.late} late elections`);
  } else if (killsLeader === true || mayElect === true) {
    // Spreading may still move a group.
    must(elections.late < groups, 49, `${elections.late} late elections`);
  } else {
    must(elections.all === 0, 49, `${elections.all} elections, with no server at fault`);
  }
}
