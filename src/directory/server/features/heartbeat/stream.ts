/**
 * The server's end of a Heartbeat stream (law 48, decision 0107). A beat starts a round with each
 * shard that is due, and is answered with the rounds that have ended. A slow shard's result waits
 * for a later answer, and that shard has no other round meanwhile.
 *
 * The state here only saves work. Dropping any of it has the same effect as a lost answer.
 */

import type { GroupId, Revision } from "../../../../common/base/brands.ts";
import { type Bytes, bytesEqual } from "../../../../common/base/bytes.ts";
import { Prng } from "../../../../common/base/prng.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import type { Refusal } from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import type { Reason } from "../../../../common/wire/errors.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import {
  type Beat,
  type BeatAnswer,
  BELL,
  type HeartbeatCall,
  type HeartbeatStream,
  type OpenHeartbeat,
} from "../../../../common/wire/streams/heartbeat.ts";
import { refuseAbstaining } from "../../calls/abstention.ts";
import { countdown, inTime } from "../../peers/countdown.ts";
import type { Answered } from "../../peers/methods.ts";
import type { Serving } from "../serving.ts";
import { Bells } from "./bells.ts";
import { type Agent, drain, readToken, register } from "./membership.ts";
import { BATCH_TICKETS } from "./renewal.ts";
import { addReport, type AnswerDraft } from "./report.ts";
import { type RoundResult, runRound } from "./round.ts";
import { readTickets, type Tickets } from "./tickets.ts";
import { type Cursor, encodeToken, firstCursor, type Token } from "./token.ts";

/** A node without a lease waits this long for an answer, and no node waits longer. */
const TIMEOUT_MS_MAX = 10_000;
/** A node can try this many servers between a missed renewal and the end of its lease. */
const ATTEMPTS = 3;
/** Once one shard has answered, the others have this share of the node's timeout. */
const STRAGGLER_SHARE = 1 / 8;
const RETRY_MS = 250;
const WAITING_RETRY_MS = 1_000;
/** One more report and the token still fit into gRPC's default of 4 MiB. */
const REPORTS_BYTES_MAX = 2 * 1024 * 1024;
/** These errors end the node's process. Any other one concerns only a shard or this server. */
const FINAL: ReadonlySet<Reason> = new Set([
  "SESSION_CLOSED",
  "STALE_INCARNATION",
  "CLUSTER_MISMATCH",
  "NOT_FOUND",
]);

interface StartedRound {
  readonly clockMs: number;
  readonly startMs: number;
  readonly ticketCount: number;
  result?: Result<RoundResult, Refusal>;
}

/** The stream's schedule for one shard. */
interface ShardLane {
  /** As in the last token. */
  cursor: Cursor;
  round: StartedRound | undefined;
  dueMs: number;
  intervalMs: number;
  /** The node's ranges are known to have changed at this revision. */
  changedAt: number;
  /** When the first round began that has not succeeded. */
  unansweredSinceMs: number;
  isClosed: boolean;
}

export function heartbeats(
  host: Serving,
  options: { readonly seed: number; readonly drain: AbortSignal },
): OpenHeartbeat {
  const [bells, prng] = [new Bells(host, options.drain), Prng.fromSeed(options.seed ^ host.self)];
  return (call) => new NodeStream({ host, prng, services: call.services }, bells, call);
}

class NodeStream implements HeartbeatStream {
  readonly #agent: Agent;
  readonly #bells: Bells;
  readonly #call: HeartbeatCall;
  #sent: { readonly token: Token; readonly bytes: Bytes } | undefined;
  /** In ascending order of their groups, so a split's parent comes before its child. */
  #lanes: ShardLane[] = [];
  #stopListening: (() => void) | undefined;
  #onResult: (() => void) | undefined;
  #mayRing = false;
  #isClosed = false;
  #draining: Promise<void> | undefined;
  #isDrained = false;

  constructor(agent: Agent, bells: Bells, call: HeartbeatCall) {
    this.#agent = agent;
    this.#bells = bells;
    this.#call = call;
  }

  async beat(beat: Beat): Answered<BeatAnswer> {
    const { host } = this.#agent;
    this.#mayRing = false;
    const abstention = host.abstention();
    if (abstention !== undefined) return failed(refuseAbstaining(abstention));
    const tickets = readTickets(beat);
    if (!tickets.ok) return tickets;
    const token = this.#lastToken(beat) ?? (await this.#begin(beat));
    if (!token.ok) return token;
    if (token.value.incarnation === 0) return await this.#join(beat, token.value);
    const timeoutMs = this.#timeoutMs();
    const stuck = this.#lanes.find(
      ({ cursor, round, unansweredSinceMs }) =>
        cursor.marginMs > 0 &&
        round?.result?.ok !== true &&
        host.clock.nowMs() - unansweredSinceMs > timeoutMs,
    );
    if (stuck !== undefined) return failed(unanswered(stuck.cursor.group));
    if (beat.state !== "running") {
      this.#draining ??= this.#drain(token.value);
      // Released ranges must not be granted to this node again.
      if (beat.state === "stopped") await inTime(host.timers, timeoutMs / 4, this.#draining);
    }
    this.#addLanes();
    await this.#awaitRounds(this.#startRounds(beat, token.value, tickets.value), timeoutMs);
    return this.#answer(beat, token.value);
  }

  close(): void {
    this.#isClosed = true;
    this.#stopListening?.();
  }

  #lastToken({ node, token }: Beat): Result<Token, Refusal> | undefined {
    const sent = this.#sent;
    if (sent?.token.nodeId !== node.nodeId || !bytesEqual(sent.bytes, token)) return undefined;
    return sent.token.generation === this.#agent.host.rootState.generation
      ? ok(sent.token)
      : undefined;
  }

  async #begin(beat: Beat): Answered<Token> {
    const token = await readToken(this.#agent, beat, this.#context());
    if (!token.ok) return token;
    if (this.#isClosed) return failed(refusal("TRANSIENT", "the stream has ended"));
    this.#lanes = token.value.cursors.map(newLane);
    this.#isDrained = false;
    this.#stopListening?.();
    this.#stopListening = this.#bells.listen(beat.node.nodeId, this.#onChange.bind(this));
    return token;
  }

  async #join({ node, state, token: given }: Beat, token: Token): Answered<BeatAnswer> {
    const isDue = given.length > 0 && state === "running";
    const next = isDue ? await register(this.#agent, { node, token }, this.#context()) : ok(token);
    if (!next.ok) return next;
    const ending = { drained: state !== "running", closed: state === "stopped" };
    const pace = { nextMs: state === "running" ? 0 : RETRY_MS, timeoutMs: TIMEOUT_MS_MAX };
    return ok({ ...BELL, bell: false, token: this.#send(next.value), ...pace, ...ending });
  }

  async #drain({ incarnation, nodeId }: Token): Promise<void> {
    const draining = drain(this.#agent, { nodeId, incarnation }, this.#context());
    const isDrained = (await draining.catch(this.#call.onBug)) === true;
    this.#draining = undefined;
    if (isDrained && !this.#isDrained) this.#ring();
    this.#isDrained = isDrained;
  }

  #addLanes(): void {
    for (const group of this.#agent.host.rootState.cluster?.shardGroups ?? []) {
      this.#bells.follow(group);
      if (this.#lanes.some(({ cursor }) => cursor.group === group)) continue;
      this.#lanes.push(newLane(firstCursor(group)));
      this.#lanes.sort((a, b) => a.cursor.group - b.cursor.group);
    }
  }

  #startRounds(beat: Beat, { incarnation, nodeId }: Token, tickets: Tickets): StartedRound[] {
    const { host, services } = this.#agent;
    const [startMs, isStopped] = [host.clock.nowMs(), beat.state === "stopped"];
    const keyspaces = beat.node.keyspaces?.length ? beat.node.keyspaces : undefined;
    const [owner, ticketsMs] = [{ nodeId, incarnation }, this.#timeoutMs() / 4];
    const started: StartedRound[] = [];
    for (const lane of this.#lanes) {
      if (lane.round !== undefined || lane.isClosed) continue;
      const { cursor, dueMs, intervalMs } = lane;
      const done = tickets.done.filter(({ group }) => group === cursor.group);
      const refused = tickets.refused.filter(({ group }) => group === cursor.group);
      const ticketCount = done.length + refused.length;
      const isUrgent = ticketCount > 0 || isStopped || hasNews(lane);
      // Renewing early keeps the shards in step, so that they share their beats.
      if (!isUrgent && dueMs - startMs > intervalMs / 2) continue;
      const round: StartedRound = { clockMs: beat.clockMs, startMs, ticketCount };
      started.push((lane.round = round));
      lane.unansweredSinceMs = Math.min(lane.unansweredSinceMs, startMs);
      const mayWaitMs = isUrgent ? 0 : Math.floor(Math.min(intervalMs / 16, ticketsMs / 4));
      const work = { services, owner, cursor, keyspaces, mayWaitMs, isStopped, ticketsMs };
      runRound(host, { ...work, done, refused }, this.#context()).then((result) => {
        round.result = result;
        if (this.#onResult !== undefined) this.#onResult();
        else if (lane.round === round) this.#ring();
      }, this.#call.onBug);
    }
    return started;
  }

  /** Waits for the rounds, but only briefly if this server works for some other shard (law 41). */
  #awaitRounds(started: readonly StartedRound[], timeoutMs: number): Promise<void> {
    return new Promise((resolve) => {
      let cancelTimer: (() => void) | undefined;
      const end = (): void => {
        cancelTimer?.();
        this.#onResult = undefined;
        resolve();
      };
      this.#onResult = (): void => {
        if (started.every(({ result }) => result !== undefined)) end();
        else if (this.#lanes.some(isWorking))
          cancelTimer ??= this.#agent.host.timers.after(timeoutMs * STRAGGLER_SHARE, end);
      };
      this.#onResult();
    });
  }

  #answer({ state }: Beat, token: Token): Result<BeatAnswer, Refusal> {
    const nowMs = this.#agent.host.clock.nowMs();
    const draft: AnswerDraft = { updates: [], leases: {} };
    let [bytes, notice] = [0, ""];
    const worksAtAll = this.#lanes.some(isWorking);
    for (const lane of this.#lanes) {
      const { round } = lane;
      if (round?.result === undefined || bytes > REPORTS_BYTES_MAX) continue;
      const { result } = round;
      lane.round = undefined;
      if (result.ok) {
        this.#take(lane, round, result.value, draft);
        if (result.value.kind === "report") bytes += result.value.report.bytes;
        if (result.value.kind === "waiting") ({ notice } = result.value);
        continue;
      }
      if (FINAL.has(result.error.reason)) return result;
      // This server may be cut off, and an answer would keep the node here.
      if (!worksAtAll) return failed({ ...result.error, reason: "TRANSIENT" });
      [lane.dueMs, lane.changedAt, notice] = [nowMs + RETRY_MS, 0, result.error.message];
    }
    const timeoutMs = this.#timeoutMs();
    let dueMs = state === "running" ? Infinity : nowMs + RETRY_MS;
    for (const lane of this.#lanes) dueMs = Math.min(dueMs, nextBeatMs(lane, nowMs, timeoutMs));
    const nextMs = dueMs === Infinity ? RETRY_MS : Math.max(0, Math.ceil(dueMs - nowMs));
    this.#mayRing = nextMs > 0;
    return ok({
      bell: false,
      token: this.#send({ ...token, cursors: this.#lanes.map(({ cursor }) => cursor) }),
      nextMs,
      timeoutMs,
      updates: draft.updates,
      leases: draft.leases,
      drained: this.#isDrained,
      closed: state === "stopped" && this.#lanes.every(({ isClosed }) => isClosed),
      notice,
    });
  }

  #take(lane: ShardLane, round: StartedRound, result: RoundResult, draft: AnswerDraft): void {
    const { host, prng } = this.#agent;
    const { group, nonce: lastNonce, sequence, view: before } = lane.cursor;
    lane.unansweredSinceMs = Infinity;
    if (result.kind !== "report") {
      lane.changedAt = 0;
      lane.isClosed = result.kind === "closed";
      lane.dueMs = result.kind === "waiting" ? round.startMs + WAITING_RETRY_MS : 0;
      return;
    }
    // This shard may be the child of a split. A report that its parent read before the split could
    // still be on its way, and would bring back a range that the node has released since.
    if (before.revision === 0)
      for (const other of this.#lanes) if (other.cursor.group < group) other.round = undefined;
    const { report } = result;
    const { intervalMs, marginMs, view } = report;
    addReport(draft, host.rootState, { group, report, clockMs: round.clockMs });
    const nonce = prng.nextUint32();
    lane.cursor = { group, sequence: sequence + 1, nonce, lastNonce, marginMs, view };
    lane.intervalMs = intervalMs;
    // The jitter spreads out the nodes that joined together.
    lane.dueMs = round.startMs + intervalMs * (0.9 + 0.07 * prng.nextFraction());
    // Tickets that failed, or were too many for one round, are still on the node's list.
    if (round.ticketCount > 0 && report.spans.length === 0) lane.dueMs = round.startMs + RETRY_MS;
    else if (round.ticketCount >= BATCH_TICKETS) lane.dueMs = 0;
    if (view.listing !== undefined) lane.dueMs = 0;
  }

  #onChange(group: GroupId, revision: Revision): void {
    const lane = this.#lanes.find(({ cursor }) => cursor.group === group);
    if (lane === undefined || lane.isClosed) return;
    lane.changedAt = revision;
    if (lane.round === undefined && hasNews(lane)) this.#ring();
  }

  #ring(): void {
    if (!this.#mayRing || this.#isClosed) return;
    this.#mayRing = false;
    this.#call.ring();
  }

  #send(token: Token): Bytes {
    this.#sent = { token, bytes: encodeToken(token) };
    return this.#sent.bytes;
  }

  /** In a cluster that is slow everywhere, another server would be no faster (law 43). */
  #timeoutMs(): number {
    let timeoutMs = TIMEOUT_MS_MAX;
    for (const { cursor } of this.#lanes)
      if (cursor.marginMs > 0) timeoutMs = Math.min(timeoutMs, cursor.marginMs / ATTEMPTS);
    return Math.ceil(timeoutMs + Math.min(timeoutMs, this.#agent.host.root.slackMs));
  }

  #context(): CallContext {
    const { caller } = this.#call;
    const isAbandoned = (): boolean => this.#isClosed;
    return countdown(this.#agent.host, { caller, timeoutMs: TIMEOUT_MS_MAX, isAbandoned });
  }
}

function newLane(cursor: Cursor): ShardLane {
  const unscheduled = { dueMs: 0, intervalMs: 0, changedAt: 0, unansweredSinceMs: Infinity };
  return { cursor, round: undefined, ...unscheduled, isClosed: false };
}

function hasNews({ changedAt, cursor: { view } }: ShardLane): boolean {
  return changedAt > view.revision || view.listing !== undefined;
}

function isWorking({ round, unansweredSinceMs }: ShardLane): boolean {
  return unansweredSinceMs === Infinity || round?.result?.ok === true;
}

function nextBeatMs(lane: ShardLane, nowMs: number, timeoutMs: number): number {
  const { changedAt, cursor, dueMs, isClosed, round } = lane;
  if (isClosed) return Infinity;
  if (round === undefined) return changedAt > cursor.view.revision ? 0 : dueMs;
  return round.result === undefined ? nowMs + timeoutMs / 2 : 0;
}

function unanswered(group: GroupId): Refusal {
  const message = `this server gets no answer from shard ${group}; try another`;
  return refusal("TRANSIENT", message, { metadata: { group: String(group) } });
}
