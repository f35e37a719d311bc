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
import { ActivityReports } from "./activity.ts";
import { Bells } from "./bells.ts";
import { FOREIGN, join } from "./joining.ts";
import { type Agent, drain, JoinQueue, keyspacesOf, noticeFor, readToken } from "./membership.ts";
import { PartnerChecks } from "./partner-checks.ts";
import { addReport, type AnswerDraft, type Report } from "./report.ts";
import { runRound } from "./round.ts";
import { RETRY_MS, sessionsOf, ShardSchedule, type StartedRound } from "./shard-schedule.ts";
import { StoredPages } from "./stored-pages.ts";
import { NO_TICKETS, readTickets, type Tickets } from "./tickets.ts";
import { type Cursor, encodeToken, firstCursor, type Token } from "./token.ts";
import { isStale, listUnrenewed, staleAtMs, UNHEARD, UnheardLog } from "./unheard.ts";

/** A node without a lease waits this long for an answer, unless the cluster is slow. */
const TIMEOUT_MS_MAX = 10_000;
/** A node can try this many servers between a missed renewal and the end of its lease. */
const ATTEMPTS = 3;
/** When a whole fleet reconnects, its last node may wait this long to be accepted. */
const ACCEPT_MS_PER_NODE = 3;
const ACCEPT_MS_MAX = 30_000;

/** Once one shard has answered, the others have this share of the node's timeout. */
const STRAGGLER_SHARE = 1 / 8;
/** One more report and the token still fit into gRPC's default of 4 MiB. */
const REPORTS_BYTES_MAX = 2 * 1024 * 1024;
/** A node with another cluster's data is sent on after this, in case it lists its own servers. */
const FOREIGN_MS = 10_000;
/** These errors end the node's process. Any other one concerns only a shard or this server. */
const FINAL: ReadonlySet<Reason> = new Set([
  "SESSION_CLOSED",
  "STALE_INCARNATION",
  "CLUSTER_MISMATCH",
  "NOT_FOUND",
]);

/** A stream follows one line of tokens, which bounds the rounds that it can have under way. */
const OTHER_TOKEN = refusal("TRANSIENT", "the token does not continue this stream; open a new one");

export function heartbeats(
  host: Serving,
  options: { readonly seed: number; readonly drain: AbortSignal },
): OpenHeartbeat {
  const [bells, prng] = [new Bells(host, options.drain), Prng.fromSeed(options.seed ^ host.self)];
  const joins = new JoinQueue();
  const unheardLog = new UnheardLog(host);
  return (call) =>
    new NodeStream({ host, prng, joins, unheardLog, services: call.services }, bells, call);
}

class NodeStream implements HeartbeatStream {
  readonly #agent: Agent;
  readonly #bells: Bells;
  readonly #call: HeartbeatCall;
  readonly #activity: ActivityReports;
  readonly #stored: StoredPages;
  readonly #partners: PartnerChecks;
  #serversDigest = 0;
  #foreignSinceMs: number | undefined;
  #sent: { readonly token: Token; readonly bytes: Bytes } | undefined;
  /** In ascending order of their groups, so a split's parent comes before its child. */
  #shards: ShardSchedule[] = [];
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
    this.#activity = new ActivityReports(agent);
    this.#stored = new StoredPages(agent, () => this.#context(), call.onBug);
    this.#partners = new PartnerChecks(agent.host);
  }

  async beat(beat: Beat): Answered<BeatAnswer> {
    const { host } = this.#agent;
    this.#mayRing = false;
    const abstention = host.abstention();
    if (abstention !== undefined) return failed(refuseAbstaining(abstention));
    const tickets = readTickets(beat);
    if (!tickets.ok) return tickets;
    const isFirst = this.#sent === undefined;
    const token = this.#lastToken(beat) ?? (await this.#begin(beat));
    if (!token.ok) return token;
    if (token.value.incarnation === 0) return await this.#join(beat, token.value);
    // A later beat on a stream has heard the answer before it, however late that came.
    if (isFirst && beat.state !== "stopped" && isStale(host, token.value, beat.clockMs))
      return await this.#answerUnheard(beat, token.value);
    const [nowMs, timeoutMs] = [host.clock.nowMs(), this.#timeoutMs()];
    const stuck = this.#shards.find((shard) => shard.isStuck(nowMs, beat.clockMs, timeoutMs));
    if (stuck !== undefined) return failed(unanswered(stuck.cursor.group));
    // A second process that still waits for its sessions must not mark the running one as leaving.
    if (this.#shards.every(({ cursor }) => cursor.view.revision === 0)) {
      this.#isDrained = beat.state !== "running";
    } else if (beat.state !== "running") {
      this.#draining ??= this.#drain(token.value);
      // Released ranges must not be granted to this node again.
      if (beat.state === "stopped") await inTime(host.timers, timeoutMs / 4, this.#draining);
    }
    this.#addShards(host.rootState.cluster?.shardGroups ?? []);
    if (this.#activity.isDue(beat))
      this.#activity.send(beat, token.value, this.#context()).catch(this.#call.onBug);
    if (this.#partners.isDue(beat) && !sessionsOf(this.#shards).lacksSession)
      this.#partners.check(beat, this.#context()).catch(this.#call.onBug);
    await this.#awaitRounds(this.#startRounds(beat, token.value, tickets.value), timeoutMs);
    return this.#answer(beat, token.value);
  }

  close(): void {
    this.#isClosed = true;
    this.#stopListening?.();
  }

  #lastToken({ node, token }: Beat): Result<Token, Refusal> | undefined {
    const sent = this.#sent;
    if (sent === undefined) return undefined;
    const isSame = sent.token.nodeId === node.nodeId && bytesEqual(sent.bytes, token);
    const isCurrent = sent.token.generation === this.#agent.host.rootState.generation;
    return isSame && isCurrent ? ok(sent.token) : failed(OTHER_TOKEN);
  }

  async #begin(beat: Beat): Answered<Token> {
    const token = await readToken(this.#agent, beat, this.#context());
    if (!token.ok) return token;
    if (this.#isClosed) return failed(refusal("TRANSIENT", "the stream has ended"));
    this.#shards = token.value.cursors.map((cursor) => new ShardSchedule(cursor));
    this.#stopListening = this.#bells.listen(beat.node.nodeId, this.#onChange.bind(this));
    return token;
  }

  async #join(beat: Beat, token: Token): Answered<BeatAnswer> {
    const stored = this.#stored.take(beat, token);
    const step = await join(this.#agent, { beat, token, stored }, this.#context());
    if (!step.ok) return step;
    const { nextMs, notice, token: next } = step.value;
    const ending = { drained: beat.state !== "running", closed: beat.state === "stopped" };
    const bare = {
      ...this.#bare(beat, next),
      ...ending,
      notice,
      nextMs,
      timeoutMs: TIMEOUT_MS_MAX,
    };
    const store = { isAdmitted: next.incarnation !== 0, lacksSession: true };
    const answer = this.#stored.amend(bare, beat, store);
    const nowMs = this.#agent.host.clock.nowMs();
    this.#foreignSinceMs = answer.notice === FOREIGN ? (this.#foreignSinceMs ?? nowMs) : undefined;
    const isSentOn = nowMs - (this.#foreignSinceMs ?? nowMs) >= FOREIGN_MS;
    return isSentOn ? failed(refusal("TRANSIENT", FOREIGN)) : ok(answer);
  }

  async #answerUnheard(beat: Beat, token: Token): Answered<BeatAnswer> {
    const { host, unheardLog } = this.#agent;
    const { incarnation, nodeId } = token;
    const node = {
      owner: { nodeId, incarnation },
      keyspaces: keyspacesOf(beat),
      shards: this.#shards,
    };
    const limits = { bytesMax: REPORTS_BYTES_MAX, context: this.#context() };
    const draft = await listUnrenewed(host, node, limits);
    unheardLog.note(nodeId);
    const pace = { nextMs: 0, timeoutMs: this.#timeoutMs() };
    const answer = { ...this.#bare(beat, token), ...draft, ...pace, notice: UNHEARD };
    return ok(this.#stored.amend(answer, beat, sessionsOf(this.#shards)));
  }

  /** An answer that has only the next token. */
  #bare(beat: Beat, token: Token): BeatAnswer {
    const { clusterId } = token;
    const next = this.#send(beat, token);
    const servers = token.incarnation === 0 ? undefined : this.#newServers();
    return { ...BELL, bell: false, clusterId, token: next, timeoutMsMax: ACCEPT_MS_MAX, servers };
  }

  #newServers(): readonly string[] | undefined {
    const { facts, serversDigest } = this.#agent.host;
    if (this.#serversDigest === serversDigest()) return undefined;
    this.#serversDigest = serversDigest();
    return facts.servers().map(({ grpcAddress }) => grpcAddress);
  }

  async #drain({ incarnation, nodeId }: Token): Promise<void> {
    const draining = drain(this.#agent, { nodeId, incarnation }, this.#context());
    const isDrained = (await draining.catch(this.#call.onBug)) === true;
    this.#draining = undefined;
    if (isDrained && !this.#isDrained) this.#ring();
    this.#isDrained = isDrained;
  }

  #addShards(groups: readonly GroupId[]): void {
    for (const group of groups) {
      this.#bells.follow(group);
      if (this.#shards.some(({ cursor }) => cursor.group === group)) continue;
      this.#shards.push(new ShardSchedule(firstCursor(group)));
      this.#shards.sort((a, b) => a.cursor.group - b.cursor.group);
    }
  }

  /** Until a child has reported, the leases that it took over are as urgent as before. */
  #addChildren({ marginMs, untilMs }: Cursor, children: readonly GroupId[]): void {
    this.#addShards(children);
    for (const shard of this.#shards) {
      const { group, view } = shard.cursor;
      if (view.revision === 0 && children.includes(group))
        shard.cursor = { ...shard.cursor, marginMs, untilMs };
    }
  }

  #startRounds(beat: Beat, token: Token, tickets: Tickets): StartedRound[] {
    const { incarnation, nodeId } = token;
    const { host, services } = this.#agent;
    const { clockMs } = beat;
    const [startMs, isStopped] = [host.clock.nowMs(), beat.state === "stopped"];
    const keyspaces = keyspacesOf(beat);
    const [owner, ticketsMs] = [{ nodeId, incarnation }, this.#timeoutMs() / 4];
    const stored = this.#stored.take(beat, token);
    const started: StartedRound[] = [];
    for (const shard of this.#shards) {
      if (stored?.following !== undefined && !shard.hasSession) shard.pagedList = stored;
      if (shard.round !== undefined || shard.isClosed) continue;
      const { cursor, intervalMs, pagedList } = shard;
      const own = tickets.get(cursor.group) ?? NO_TICKETS;
      const ticketCount = own.count;
      const isCopying = own.progress.length > 0;
      const isUrgent = ticketCount > 0 || isStopped || shard.hasNews || pagedList !== undefined;
      if (!isUrgent && !shard.isDue(startMs)) continue;
      const round: StartedRound = { clockMs, startMs, ticketCount, isCopying, result: undefined };
      started.push(round);
      shard.onStart(round);
      const mayWaitMs = isUrgent ? 0 : Math.floor(Math.min(intervalMs / 16, ticketsMs / 4));
      const work = {
        services,
        owner,
        cursor,
        keyspaces,
        mayWaitMs,
        isStopped,
        ticketsMs,
        node: beat.node,
        tickets: own,
        stored: stored ?? pagedList,
        room: this.#activity.room,
      };
      runRound(host, work, this.#context()).then((result) => {
        round.result = result;
        if (this.#onResult !== undefined) this.#onResult();
        else if (shard.round === round) this.#ring();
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
        else if (this.#shards.some(({ isWorking }) => isWorking))
          cancelTimer ??= this.#agent.host.timers.after(timeoutMs * STRAGGLER_SHARE, end);
      };
      this.#onResult();
    });
  }

  #answer(beat: Beat, token: Token): Result<BeatAnswer, Refusal> {
    const { node, state } = beat;
    const { rootState } = this.#agent.host;
    const nowMs = this.#agent.host.clock.nowMs();
    const draft: AnswerDraft = { updates: [], leases: {} };
    let bytes = 0;
    // A crowd that changes servers at every failure costs more than its renewals do.
    const isCrowded = this.#agent.host.patienceMs() !== undefined;
    const keepsNode = isCrowded || this.#shards.some(({ isWorking }) => isWorking);
    for (const shard of this.#shards) {
      const { round } = shard;
      if (round?.result === undefined || bytes > REPORTS_BYTES_MAX) continue;
      const { result } = round;
      shard.round = undefined;
      if (result.ok) {
        const { value } = result;
        if (value.kind === "report") this.#addChildren(shard.cursor, value.report.children);
        shard.onSuccess(round, value, this.#agent.prng.nextFraction());
        if (value.kind !== "report") continue;
        this.#take(shard, round, value.report, draft);
        bytes += value.report.bytes;
        continue;
      }
      if (FINAL.has(result.error.reason)) return result;
      // This server may be cut off, and an answer would keep the node here.
      if (!keepsNode) return failed({ ...result.error, reason: "TRANSIENT" });
      shard.onFailure(nowMs, result.error, isCrowded ? this.#timeoutMs() / 4 : RETRY_MS);
    }
    const timeoutMs = this.#timeoutMs();
    let dueMs = nowMs + (state === "running" ? this.#activity.everyMs : RETRY_MS);
    for (const shard of this.#shards) dueMs = Math.min(dueMs, shard.nextBeatMs(nowMs, timeoutMs));
    const nextMs = dueMs === Infinity ? RETRY_MS : Math.max(0, Math.ceil(dueMs - nowMs));
    const answer: BeatAnswer = {
      bell: false,
      token: this.#send(beat, token),
      nextMs,
      timeoutMs,
      timeoutMsMax: timeoutMsMaxOf(this.#agent.host, timeoutMs),
      updates: draft.updates,
      leases: draft.leases,
      drained: this.#isDrained,
      closed: state === "stopped" && this.#shards.every(({ isClosed }) => isClosed),
      notice:
        this.#shards.find(({ notice }) => notice !== "")?.notice ?? noticeFor(rootState, node),
      clusterId: token.clusterId,
      drops: draft.drops,
      removedPartnerIds: this.#partners.takeRemoved(),
      servers: this.#newServers(),
    };
    const amended = this.#stored.amend(answer, beat, sessionsOf(this.#shards));
    this.#mayRing = amended.nextMs > 0;
    return ok(amended);
  }

  #take(shard: ShardSchedule, round: StartedRound, report: Report, draft: AnswerDraft): void {
    const { host, prng } = this.#agent;
    const { group, nonce: lastNonce, sequence, view: before } = shard.cursor;
    // This shard may be the child of a split. A report that its parent read before the split could
    // still be on its way, and would bring back a range that the node has released since.
    if (before.revision === 0)
      for (const other of this.#shards) if (other.cursor.group < group) other.round = undefined;
    const { marginMs, view } = report;
    addReport(draft, host.rootState, { group, report, clockMs: round.clockMs });
    const nonce = prng.nextUint32();
    const untilMs = round.clockMs + report.leases.reduce((ms, one) => Math.max(ms, one.leftMs), 0);
    shard.cursor = { group, sequence: sequence + 1, nonce, lastNonce, marginMs, untilMs, view };
  }

  #onChange(group: GroupId, revision: Revision): void {
    const shard = this.#shards.find(({ cursor }) => cursor.group === group);
    if (shard === undefined || shard.isClosed) return;
    shard.changedAt = revision;
    if (shard.round === undefined && shard.hasNews) this.#ring();
  }

  #ring(): void {
    if (!this.#mayRing || this.#isClosed) return;
    this.#mayRing = false;
    this.#call.ring();
  }

  #send({ clockMs }: Beat, last: Token): Bytes {
    const cursors = this.#shards.map(({ cursor }) => cursor);
    const token = {
      ...last,
      cursors,
      staleAtMs: staleAtMs(this.#shards, clockMs),
    };
    this.#sent = { token, bytes: encodeToken(token) };
    return this.#sent.bytes;
  }

  #timeoutMs(): number {
    return timeoutMsOf(this.#agent.host, this.#shards);
  }

  #context(): CallContext {
    const { caller } = this.#call;
    const isAbandoned = (): boolean => this.#isClosed;
    const timeoutMs = Math.max(TIMEOUT_MS_MAX, this.#timeoutMs());
    return countdown(this.#agent.host, { caller, timeoutMs, isAbandoned });
  }
}

function unanswered(group: GroupId): Refusal {
  const message = `this server gets no answer from shard ${group}; try another`;
  return refusal("TRANSIENT", message, { metadata: { group: String(group) } });
}

// How long a Heartbeat node waits for an answer before it tries the next server.

/** In a cluster that is slow or crowded, another server would be no faster (law 43). */
function timeoutMsOf(host: Serving, shards: readonly ShardSchedule[]): number {
  let timeoutMs = TIMEOUT_MS_MAX;
  for (const { cursor } of shards)
    if (cursor.marginMs > 0) timeoutMs = Math.min(timeoutMs, cursor.marginMs / ATTEMPTS);
  const { patienceMs, root } = host;
  return Math.ceil(timeoutMs + Math.min(timeoutMs, Math.max(root.slackMs, patienceMs() ?? 0)));
}

/** The longest that the node's timeout may grow to. */
function timeoutMsMaxOf({ rootState }: Serving, timeoutMs: number): number {
  return Math.max(timeoutMs, Math.min(ACCEPT_MS_PER_NODE * rootState.nodes.size, ACCEPT_MS_MAX));
}
