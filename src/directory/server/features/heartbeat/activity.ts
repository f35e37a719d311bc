/**
 * Passes a Heartbeat node's load, free space and unready ranges on to the leaders of its shards.
 * They keep these only in memory, so no beat waits for the calls, and a lost one is not repeated.
 */

import type { Epoch, GroupId } from "../../../../common/base/brands.ts";
import { list, nothing, struct, text } from "../../../../common/base/codec.ts";
import { largest } from "../../../../common/base/collections/largest.ts";
import { ok } from "../../../../common/base/result.ts";
import { type NodeRoom, reserveBytesOf, roomBytesOf } from "../../../../common/base/room.ts";
import {
  largestShare,
  NO_USAGE,
  REPORT_EVERY_MS,
  REPORT_RANGES_MAX,
  SAMPLED_KEY_BYTES_MAX,
  type Usage,
} from "../../../../common/base/usage.ts";
import type * as api from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { UNREADY_RANGES_MAX } from "../../../../common/wire/limits.ts";
import { positionProblem } from "../../../../common/keys/position-check.ts";
import { reportLoad as REPORT_LOAD } from "../../../../common/wire/rpcs/load.ts";
import type { Beat } from "../../../../common/wire/streams/heartbeat.ts";
import type { NodeActivity, RangeActivity } from "../../../../common/wire/generated/messages.ts";
import type { RootState } from "../../../machine/root/state.ts";
import { epochCodec, type Owner, ownerCodec } from "../../../machine/shard/types.ts";
import { shardOf } from "../../groups/cluster-groups.ts";
import { callPeer } from "../../peers/failover.ts";
import { type Answered, binaryCodecs, type PeerMethod, peerMethod } from "../../peers/methods.ts";
import { takeLoad } from "../load/load.ts";
import { sourceOf } from "../moves/reading.ts";
import type { Serving } from "../serving.ts";
import type { Agent } from "./membership.ts";
import { readRangeId } from "./report.ts";

interface UnreadyRanges {
  readonly owner: Owner;
  readonly ranges: readonly {
    readonly rangeId: string;
    readonly epoch: Epoch;
    readonly why: string;
  }[];
}

interface Session {
  readonly owner: Owner;
  readonly group: GroupId;
}

const TO_LEADER = { framing: "held", target: "leader", retry: "never" } as const;

const NOTE_LOAD = peerMethod<api.ReportLoadRequest, api.ReportLoadAnswer>({
  name: "NoteLoadForNode",
  ...TO_LEADER,
  codecs: REPORT_LOAD,
  serve: (groups, report) => takeLoad(groups, { ...report, isOnHeartbeat: true }),
});

const NOTE_UNREADY = peerMethod<UnreadyRanges, undefined>({
  name: "NoteUnreadyForNode",
  ...TO_LEADER,
  codecs: binaryCodecs(
    struct<UnreadyRanges>({
      owner: ownerCodec,
      ranges: list(struct({ rangeId: text, epoch: epochCodec, why: text })),
    }),
    nothing,
  ),
  serve: async (host: Serving, { owner, ranges }, _context, group) => {
    const held = shardOf(host, group);
    if (!held.ok) return held;
    const source = sourceOf(host, group);
    source.readiness?.takeUnready(source, owner, {
      ranges,
      isCutShort: ranges.length === UNREADY_RANGES_MAX,
    });
    return ok(undefined);
  },
});

/** The reports of one stream. */
export class ActivityReports {
  /** As the node has last stated it. */
  room: NodeRoom | undefined;
  readonly #agent: Agent;
  #hasActivity = false;
  /** The shards that were last told of an unready range. */
  readonly #unreadyGroups = new Set<GroupId>();
  /** A call that is under way is not joined by a second of its kind (law 51). */
  readonly #calls = new Set<string>();

  constructor(agent: Agent) {
    this.#agent = agent;
  }

  /** A leader forgets what it is not told again, so the node must beat at least this often. */
  get everyMs(): number {
    return this.#hasActivity || this.#unreadyGroups.size > 0 ? REPORT_EVERY_MS : Infinity;
  }

  isDue({ activity, unready }: Beat): boolean {
    return (activity ?? unready) !== undefined || this.#unreadyGroups.size > 0;
  }

  async send(beat: Beat, { incarnation, nodeId }: Owner, context: CallContext): Promise<void> {
    const { activity } = beat;
    if (activity !== undefined) {
      this.#hasActivity = true;
      this.room = roomOf(activity);
    }
    const calls = (this.#agent.host.rootState.cluster?.shardGroups ?? []).flatMap((group) => {
      const session = { owner: { nodeId, incarnation }, group };
      return [
        this.#alone(`unready ${group}`, () => this.#sendUnready(beat, session, context)),
        this.#alone(`load ${group}`, () => this.#sendLoad(beat, session, context)),
      ];
    });
    await Promise.all(calls);
  }

  async #sendUnready(beat: Beat, { group, owner }: Session, context: CallContext): Promise<void> {
    const ranges = (beat.unready ?? []).flatMap(({ epoch, id, why }) => {
      const named = readRangeId(id);
      return named?.group === group ? { rangeId: named.rangeId, epoch, why } : [];
    });
    if (ranges.length > 0) this.#unreadyGroups.add(group);
    else if (!this.#unreadyGroups.delete(group)) return;
    const request = { owner, ranges };
    await tellLeader(this.#agent.host, { group, method: NOTE_UNREADY, request }, context);
  }

  async #sendLoad(beat: Beat, session: Session, context: CallContext): Promise<void> {
    const { host, services } = this.#agent;
    const { activity, clockMs, node } = beat;
    if (activity === undefined) return;
    const { group } = session;
    const request = { ...session, sequence: clockMs, ...loadOf(host.rootState, group, activity) };
    await tellLeader(host, { group, method: NOTE_LOAD, request }, context);
    if (node.copyAddress === undefined || this.room === undefined) return;
    const mover = { address: node.copyAddress, usesOwnTool: true, room: this.room };
    await services.moves.checkIn({ ...session, ...mover, deleted: [] }, context);
  }

  async #alone(kind: string, call: () => Promise<void>): Promise<void> {
    if (this.#calls.has(kind)) return;
    this.#calls.add(kind);
    await call().finally(() => this.#calls.delete(kind));
  }
}

async function tellLeader<Request, Answer>(
  host: Serving,
  call: { group: GroupId; method: PeerMethod<Request, Answer>; request: Request },
  context: CallContext,
): Answered<Answer> {
  const { group, method, request } = call;
  const isElsewhere = host.holders.candidates(group, "leader").length > 0;
  return await (isElsewhere
    ? callPeer(host, call, context)
    : method.serve(host as never, request, context, group));
}

function roomOf({ freeBytes, storedBytes }: NodeActivity): NodeRoom | undefined {
  if (freeBytes === undefined) return undefined;
  const roomBytes = roomBytesOf({ freeBytes, dataBytes: storedBytes }, false);
  const disk = { freeBytes, reserveBytes: reserveBytesOf(storedBytes) };
  return { ...disk, roomBytes, urgentRoomBytes: roomBytes, refused: [], dataBytes: storedBytes };
}

/** The shard's busiest ranges are listed, and its others are added up by keyspace. */
function loadOf(
  root: RootState,
  group: GroupId,
  { elapsedMs, maxRequestsPerSecond, ranges }: NodeActivity,
): Omit<api.ReportLoadRequest, "owner" | "group" | "sequence"> {
  const own = ranges.flatMap((range) => {
    const named = readRangeId(range.id);
    if (named?.group !== group) return [];
    const { hashFunction } = root.keyspaces.get(named.keyspaceId)?.settings ?? {};
    const key = range.middleKey?.subarray(0, SAMPLED_KEY_BYTES_MAX);
    const middleKey = key && positionProblem(hashFunction, key) === undefined ? key : undefined;
    return { ...named, middleKey, usage: plus(NO_USAGE, range) };
  });
  const whole = own.reduce((sum, { usage }) => plus(sum, usage), NO_USAGE);
  const busiest = new Set(
    largest(own, REPORT_RANGES_MAX, ({ usage }) => largestShare(usage, whole)),
  );
  const rests = new Map<string, Usage>();
  for (const range of own) {
    const keyspace = root.keyspaces.get(range.keyspaceId)?.settings.name;
    if (keyspace !== undefined && !busiest.has(range))
      rests.set(keyspace, plus(rests.get(keyspace) ?? NO_USAGE, range.usage));
  }
  return {
    elapsedMs,
    nodeRequests: ranges.reduce((sum, { requests }) => sum + requests, 0),
    maxRequestsPerSecond,
    ranges: Array.from(busiest, ({ middleKey, rangeId, usage }) => ({
      rangeId,
      usage,
      keys: [],
      middleKey,
    })),
    rests: Array.from(rests, ([keyspace, usage]) => ({ keyspace, usage })),
  };
}

function plus(sum: Usage, more: Omit<RangeActivity, "id">): Usage {
  return {
    ...sum,
    requests: sum.requests + more.requests,
    networkBytes: sum.networkBytes + more.networkBytes,
    storedBytes: sum.storedBytes + more.storedBytes,
  };
}
