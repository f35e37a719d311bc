// Moves the leadership of a group: finds who leads, asks that very server once, and tells what came
// of it. Never repeated by itself when the outcome is unknown: it could move once more.
import type { GroupId, ServerId } from "../../../common/base/brands.ts";
import { CoordinationError } from "../../../library/client/errors.ts";
import type { Refusal, TransferLeaderAnswer } from "../../../common/wire/api.ts";
import { EXIT, reasonRow } from "../../../common/wire/errors.ts";
import type { JsonValue } from "../../context.ts";
import { CliError } from "../../messages/failure.ts";
import { durationToText } from "../../render/duration.ts";
import { headerJson } from "../../render/json.ts";
import { askServers, nobodyAnswers } from "../status/ask-servers.ts";
import {
  clusterHealth,
  groupText,
  type ServerAnswer,
} from "../../../directory/health/cluster-health.ts";
import type { Connection } from "../../verb-world.ts";

/** Leaders may change while one is looked for, but not so often. */
const ROUNDS_MAX = 3;

export interface LeaderMove {
  readonly group: GroupId;
  readonly fromServerId: ServerId;
  readonly toServerId: ServerId | undefined;
  readonly answer: TransferLeaderAnswer;
}

export interface MoveOptions {
  readonly group: GroupId;
  /** undefined: whoever has most of the log. */
  readonly toServerId: ServerId | undefined;
  readonly timeoutMs: number;
  readonly nowMs: () => number;
}

export async function moveLeader(
  connection: Connection,
  options: MoveOptions,
): Promise<LeaderMove> {
  const { group, toServerId, nowMs } = options;
  const endMs = nowMs() + options.timeoutMs;
  for (let round = 1; ; round++) {
    const timeoutMs = Math.max(1, endMs - nowMs());
    const { fromServerId, address } = leaderOf(
      await askServers(connection, { timeoutMs, nowMs }),
      options,
    );
    const channel = connection.channels(address);
    try {
      const left = { timeoutMs: Math.max(1, endMs - nowMs()) };
      const result = await channel.services.cluster.transferLeader({ group, toServerId }, left);
      if (result.ok) return { group, fromServerId, toServerId, answer: result.value };
      const isDeposed = result.error.metadata["cause"] === "notLeader";
      if (!isDeposed || round === ROUNDS_MAX || nowMs() >= endMs) throw failureOf(result.error);
    } finally {
      channel.close();
    }
  }
}

export function moveText({ group, fromServerId, answer }: LeaderMove): string {
  const { leaderServerId, elapsedMs, header } = answer;
  const leads =
    leaderServerId === fromServerId
      ? `server ${leaderServerId} leads again`
      : `server ${leaderServerId} leads instead of ${fromServerId}`;
  const took = `ready after ${durationToText(elapsedMs)}, in term ${header.term}`;
  return `Group ${groupText(group)}: ${leads}, ${took}.`;
}

export function moveJson({ group, fromServerId, toServerId, answer }: LeaderMove): JsonValue {
  return {
    header: headerJson(answer.header),
    group,
    fromServerId,
    toServerId: toServerId ?? null,
    leaderServerId: answer.leaderServerId,
    elapsedMs: String(answer.elapsedMs),
  };
}

/** Who leads the group, and where it answers; throws when there is nobody to ask. */
function leaderOf(
  answers: readonly ServerAnswer[],
  { group, toServerId }: MoveOptions,
): { readonly fromServerId: ServerId; readonly address: string } {
  const { groups, servers } = clusterHealth(answers);
  if (servers.every(({ error }) => error !== undefined)) throw nobodyAnswers(answers);
  const health = groups.find((one) => one.group === group);
  if (health === undefined) throw noSuchGroup(group, groups);
  const { leaderServerId } = health;
  if (leaderServerId === undefined) {
    throw new CliError({
      message: `group ${group} has no leader now`,
      remedy: "try again when `cadastre status` shows one",
      exit: EXIT.unavailable,
    });
  }
  if (leaderServerId === toServerId) {
    throw new CliError({
      message: `server ${toServerId} already leads group ${group}`,
      remedy: "name another server to move it",
      exit: EXIT.conflict,
      reason: "LEADER_STAYS",
    });
  }
  const own = answers.find(({ status }) => status?.header.serverId === leaderServerId);
  if (own !== undefined) return { fromServerId: leaderServerId, address: own.address };
  const silent = servers.find(({ serverId }) => serverId === leaderServerId);
  throw new CliError({
    message:
      `server ${leaderServerId} leads group ${group} but is unreachable from here ` +
      `(${silent?.error ?? "no answer"})`,
    remedy:
      "only the leader can transfer leadership: restore access to it, or stop it to force an " +
      "election",
    exit: EXIT.unavailable,
  });
}

export function noSuchGroup(
  group: number,
  groups: readonly { readonly group: number }[],
): CliError {
  const known = groups.map((one) => one.group).join(", ");
  return new CliError({
    message: `there is no group ${group}`,
    remedy: known === "" ? "wait until a server has joined the cluster" : `choose one of ${known}`,
    exit: EXIT.notFound,
  });
}

export function failureOf(refusal: Refusal): CoordinationError {
  const { outcome } = reasonRow(refusal.reason);
  return new CoordinationError({ refusal, outcome, attempts: [], requestId: undefined });
}
