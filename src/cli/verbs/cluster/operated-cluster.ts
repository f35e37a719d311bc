// What changes of members are made through: the cluster as all its servers tell of it, and single
// steps that are asked of whoever leads. Each step is repeated while its refusal is one that
// passes; what is done already is no step. So a verb that was interrupted is simply run again.
import type { GroupId, ServerId } from "../../../common/base/brands.ts";
import type { Result } from "../../../common/base/result.ts";
import type { ServerChannel } from "../../../library/client/channel.ts";
import type {
  ChangeMembersAnswer,
  ClusterStatus,
  Membership,
  Refusal,
} from "../../../common/wire/api.ts";
import { EXIT, reasonRow } from "../../../common/wire/errors.ts";
import { CliError } from "../../messages/failure.ts";
import { failedAfter, ofOneCall } from "../../messages/follow-up.ts";
import { askServers, nobodyAnswers } from "../status/ask-servers.ts";
import { groupText, type ServerAnswer } from "../../../directory/health/cluster-health.ts";
import type { Connection } from "../../verb-world.ts";
import {
  type ClusterView,
  clusterView,
  type GroupView,
  isInRoot,
  rootAddresses,
} from "./cluster-view.ts";
import { failureOf } from "./move-leader.ts";

/** Between looks at something that passes. */
const RETRY_MS = 100;
const CALL_TIMEOUT_MS = 5_000;
/** An entry of the root takes some round trips; a server that reaches nobody takes all of it. */
const ROOT_CALL_MS = 2_000;
/** Several elections: what has no leader for longer has no quorum, and gets none by waiting. */
const LEADERLESS_MS_MAX = 10_000;
/** A new leader hears of every voter that lives well before. */
const NEW_LEADER_MS = 2_000;
/** A failure that took this long was a timeout. Asking again after any other costs little. */
const SILENT_MS = 1_000;
/** People are told what is waited for. */
const TELL_EVERY_MS = 5_000;

/** What a group is asked for; none is asked for what is so already. */
export interface GroupWish {
  readonly add?: readonly ServerId[];
  readonly promote?: readonly ServerId[];
  readonly remove?: readonly ServerId[];
  /** Whether a learner that lags is waited for. */
  readonly isPatient?: boolean;
}

export interface OperatedOptions {
  readonly timeoutMs: number;
  readonly nowMs: () => number;
  readonly sleep: (ms: number) => Promise<void>;
  /** Told now and then why a step has to wait. */
  readonly onWait?: (reason: string) => void;
}

export class OperatedCluster {
  readonly #connection: Connection;
  readonly #options: OperatedOptions;
  readonly #endMs: number;
  /** Until something was changed, or found to be otherwise: a server that hangs costs seconds. */
  #seen: ClusterView | undefined;
  /** Servers that hang are not waited for at each step, but only when the others do not suffice. */
  #silent: readonly ServerAnswer[] = [];
  /** Of leaders that see too little. One that answers may be unfit to lead all the same. */
  #moves = 0;
  #hasChanged = false;
  #movedAtMs = Number.NEGATIVE_INFINITY;

  constructor(connection: Connection, options: OperatedOptions) {
    this.#connection = connection;
    this.#options = options;
    this.#endMs = options.nowMs() + options.timeoutMs;
  }

  /** Every group with its leader; waits for those that have none. */
  async groups(): Promise<readonly GroupView[]> {
    return (await this.look()).groups;
  }

  /** Waits for leaders, but not for a quorum. */
  async look(): Promise<ClusterView> {
    this.#seen ??= await this.#lookAnew();
    return this.#seen;
  }

  async #lookAnew(): Promise<ClusterView> {
    const { nowMs } = this.#options;
    const endMs = nowMs() + LEADERLESS_MS_MAX;
    return await this.#retry(async () => {
      const answers = await askServers(this.#connection, {
        ...this.#options,
        silent: this.#silent,
      });
      this.#silent = [];
      if (answers.every(({ status }) => status === undefined)) {
        if (this.#hasChanged) return new Later("no server answers");
        throw nobodyAnswers(answers);
      }
      const view = clusterView(answers);
      if (typeof view !== "string") {
        this.#silent = answers.filter((one) => !one.status && one.elapsedMs >= SILENT_MS);
        return view;
      }
      if (nowMs() < endMs) return new Later(view);
      const remedy = "start the servers that are down; membership changes need a leader";
      throw new CliError({ message: view, remedy, exit: EXIT.unavailable });
    });
  }

  /** What a server says of itself. */
  async statusOf(address: string): Promise<ClusterStatus> {
    return await this.#onServer(address, async ({ services }) => {
      const answer = await services.cluster.getStatus({}, { timeoutMs: this.#callMs() });
      if (!answer.ok) throw noStatusFrom(answer.error);
      return answer.value;
    });
  }

  /** Changes a group until it is as wished, or only tries to; undefined: it was so already. */
  async change(group: GroupId, wish: GroupWish, dryRun: boolean): Promise<Membership | undefined> {
    return await this.#retry(async () => {
      const cluster = await this.look();
      const view = cluster.groups.find((one) => one.group === group);
      if (view === undefined)
        return new Later(`no reachable server reports group ${groupText(group)}`);
      const { membership, leaderServerId, leaderAddress } = view;
      if (membership.outgoingServerIds.length > 0 || !view.isCommitted) {
        return new Later(`another membership change of group ${groupText(group)} is in progress`);
      }
      const asked = openWish(membership, view.isPlaced ? { remove: wish.remove ?? [] } : wish);
      if (asked === undefined) return undefined;
      if (view.isPlaced && !dryRun) return new Later(`shard ${group} is moving to other servers`);
      const takesIn = asked.addServerIds.length + asked.promoteServerIds.length > 0;
      const isToGo = asked.removeServerIds.includes(leaderServerId);
      const isBlind = takesIn && !isInRoot(cluster, leaderServerId);
      if (!dryRun && (isToGo || isBlind)) {
        return await this.#moveLeader(view, isBlind ? this.#seeingVoter(cluster, view) : undefined);
      }
      const request = { group, ...asked, asOf: membership.changeCount, dryRun };
      const result = await this.#onServer(leaderAddress, ({ services }) =>
        services.cluster.changeMembers(request, { timeoutMs: this.#callMs() }),
      );
      if (!dryRun) this.#seen = undefined;
      this.#hasChanged ||= !dryRun && result.ok;
      return this.#judge(result, wish.isPatient === true);
    });
  }

  /** Asked of a server that has a part in every group: what it sees of them is judged, too. */
  async toRoot(
    ask: (channel: ServerChannel, timeoutMs: number) => Promise<Result<unknown, Refusal>>,
  ): Promise<void> {
    let turn = 0;
    await this.#retry(async () => {
      const addresses = rootAddresses(await this.look());
      // One that answers may reach nobody: the next is asked then.
      const address = addresses[turn++ % addresses.length];
      if (address === undefined) return new Later("no reachable server reports the root group");
      const result = await this.#onServer(address, (channel) =>
        ask(channel, Math.min(ROOT_CALL_MS, this.#callMs())),
      );
      this.#seen = undefined;
      this.#hasChanged ||= result.ok;
      if (result.ok) return undefined;
      // What it is asked may be done twice.
      const isOpen = passes(result.error) || result.error.reason === "UNCERTAIN";
      if (isOpen) return new Later(result.error.message);
      throw failureOf(result.error);
    });
  }

  async #moveLeader(
    { group, leaderAddress }: GroupView,
    toServerId: ServerId | undefined,
  ): Promise<Later> {
    this.#movedAtMs = this.#options.nowMs();
    const result = await this.#onServer(leaderAddress, ({ services }) =>
      services.cluster.transferLeader({ group, toServerId }, { timeoutMs: this.#callMs() }),
    );
    if (result.ok)
      return new Later(`the leadership of group ${groupText(group)} has to move first`);
    if (!passes(result.error) && result.error.reason !== "UNCERTAIN") throw failureOf(result.error);
    return new Later(result.error.message);
  }

  /** One that could lead the group and see the root, each in turn; throws when there is none. */
  #seeingVoter(cluster: ClusterView, { group, membership }: GroupView): ServerId | undefined {
    const { voterServerIds } = membership;
    const fit = voterServerIds.filter((id) => cluster.addresses.has(id) && isInRoot(cluster, id));
    if (fit.length > 0) return fit[this.#moves++ % fit.length];
    throw new CliError({
      message:
        `no reachable voter of group ${groupText(group)} is also in the root group, which ` +
        "admits new servers",
      remedy: `start those of servers ${voterServerIds.join(", ")} that are also in the root group`,
      exit: EXIT.unavailable,
    });
  }

  #judge(result: Result<ChangeMembersAnswer, Refusal>, isPatient: boolean): Membership | Later {
    if (result.ok) return result.value.membership;
    const { error } = result;
    const cause = error.metadata["cause"];
    if (cause === "lagging" && !isPatient) throw failureOf(error);
    // Whom a new leader has not heard yet it takes for lost.
    const isNew = this.#options.nowMs() - this.#movedAtMs < NEW_LEADER_MS;
    const isEarly = cause === "wouldLoseQuorum" && isNew;
    // What was begun is seen at the next look.
    const isOpen = passes(error) || error.reason === "UNCERTAIN" || isEarly;
    if (isOpen) return new Later(error.message);
    throw failureOf(error);
  }

  /** Until it gives something, or the time is over: then the last reason is told. */
  async #retry<T>(attempt: () => Promise<T | Later>): Promise<T> {
    const { nowMs, sleep, timeoutMs, onWait } = this.#options;
    let toldAtMs = nowMs();
    for (;;) {
      const given = await attempt().catch((error: unknown) => {
        throw this.#hasChanged ? failedAfter("the first steps are done", error) : error;
      });
      if (!(given instanceof Later)) return given;
      this.#seen = undefined;
      if (nowMs() + RETRY_MS >= this.#endMs) throw tooLate(timeoutMs, given);
      if (nowMs() - toldAtMs >= TELL_EVERY_MS) {
        toldAtMs = nowMs();
        this.#silent = [];
        onWait?.(given.reason);
      }
      await sleep(RETRY_MS);
    }
  }

  async #onServer<T>(address: string, run: (channel: ServerChannel) => Promise<T>): Promise<T> {
    const channel = this.#connection.channels(address);
    try {
      return await run(channel);
    } finally {
      channel.close();
    }
  }

  #callMs(): number {
    return Math.max(1, Math.min(CALL_TIMEOUT_MS, this.#endMs - this.#options.nowMs()));
  }
}

/** Not now, and why. */
class Later {
  readonly reason: string;

  constructor(reason: string) {
    this.reason = reason;
  }
}

/** The usual advice is to ask another server, but only the new one can tell of itself. */
function noStatusFrom(refusal: Refusal): Error {
  if (refusal.reason === "DENIED" || refusal.message.includes("TLS")) return failureOf(refusal);
  return new CliError({
    message: refusal.message.replace("; another server may answer", ""),
    remedy: "check that the new server runs, and give its `grpc` address, not `peer` or `http`",
    exit: reasonRow(refusal.reason).exit,
  });
}

function tooLate(timeoutMs: number, { reason }: Later): CliError {
  return new CliError({
    message: `not done within ${timeoutMs} ms: ${ofOneCall(reason)}`,
    remedy: "check `cadastre cluster members`, then run the same command again to resume",
    exit: EXIT.unavailable,
  });
}

/** Refusals that another look may not meet. */
function passes({ reason, metadata }: Refusal): boolean {
  if (reason === "TRANSIENT" || reason === "OVERLOADED") return true;
  // Also when nobody is heard: a new leader hears of each voter a moment later.
  if (reason === "LEADER_STAYS") return true;
  const cause = metadata["cause"] ?? "";
  return reason === "MEMBERS_STAY" && PASSING_CAUSES.includes(cause);
}

const PASSING_CAUSES: readonly string[] = [
  "leaderChanged",
  "notReady",
  "changePending",
  "changedSince",
  "overtaken",
  "lagging",
  "placed",
];

/** What of a wish is not so yet; undefined: nothing. */
function openWish(membership: Membership, { add = [], promote = [], remove = [] }: GroupWish) {
  const { voterServerIds: voters, learnerServerIds: learners } = membership;
  const isIn = (id: ServerId): boolean => voters.includes(id) || learners.includes(id);
  const asked = {
    addServerIds: add.filter((id) => !isIn(id)),
    promoteServerIds: promote.filter((id) => !voters.includes(id)),
    removeServerIds: remove.filter(isIn),
  };
  const count =
    asked.addServerIds.length + asked.promoteServerIds.length + asked.removeServerIds.length;
  return count === 0 ? undefined : asked;
}
