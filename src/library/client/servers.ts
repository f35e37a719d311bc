/**
 * The servers that a client knows: their channels, and which one to ask next. members.ts keeps
 * their addresses.
 *
 * All of it is hints: any server answers any call. The group's leader comes first when its address
 * is known. Then come the servers that hold the group, then the others, and those that failed
 * within FAILURE_MEMORY_MS last. Among equals, the one that answered last comes first.
 */

import { assert } from "../../common/base/assert.ts";
import type { GroupId, MonotonicMs, ServerId } from "../../common/base/brands.ts";
import type { Prng } from "../../common/base/prng.ts";
import type { ClusterStatus, Header, Refusal, ShardServers } from "../../common/wire/api.ts";
import type { ChannelFactory } from "./channel.ts";
import { AskedPatience } from "../../common/wire/asked-patience.ts";
import { CheckBudget } from "./calls/check-budget.ts";
import { Members } from "./members.ts";
import type { Clock, Timers } from "./ports.ts";
import { isRedialled, RedialingChannel } from "./redialing-channel.ts";

/** A renewal that takes longer shows that the servers have no time to spare. */
const CALM_MS = 1_000;
/** A server is looked at after a random part of this time, so about every second renewal. */
const SPREAD_MS = 10_000;
/** For a server that stays unreachable, the time doubles up to this. */
const SPREAD_MS_MAX = 80_000;

/** Long enough that calls don't queue up at a dead server, short enough to notice its return. */
const FAILURE_MEMORY_MS = 5_000;

export type WatchPlace = "spread" | "lastGood";

/** Whether the server that refused is no part of the cluster any more. */
export function isRemoved(refusal: Refusal): boolean {
  return refusal.metadata["cause"] === "removed";
}

export class Servers {
  readonly patience: AskedPatience;
  readonly members: Members;
  readonly #makeChannel: ChannelFactory;
  readonly #clock: Clock;
  readonly #timers: Timers;
  readonly #onLost: (isRemoved: boolean) => void;
  readonly #checks: CheckBudget;
  readonly #standby: Standby;
  readonly #onAnswer: ((address: string, header: Header) => void) | undefined;
  readonly #channels = new Map<string, RedialingChannel>();
  readonly #failedAt = new Map<string, MonotonicMs>();
  /** The group that a server's last failure was about, if it answered and named one. */
  readonly #failedFor = new Map<string, string | undefined>();
  readonly #heardAt = new Map<string, MonotonicMs>();
  /** When a watch was left that it had told nothing. It may still be good for calls. */
  readonly #silentAt = new Map<string, MonotonicMs>();
  readonly #leaders = new Map<GroupId, ServerId>();
  #holders: ReadonlyMap<GroupId | undefined, readonly ServerId[]> = new Map();
  /**
   * Only polls have told of other servers. Calls then stay with the endpoints while one of them
   * works, so that a poll never leads a client around its load balancer.
   */
  #keepsToEndpoints = true;
  #lastGood: string | undefined;
  /** Reads stay at one replica, because another may lag behind what the first has shown. */
  readonly #lastGoodFor = new Map<GroupId | undefined, string>();
  /** Where the turn starts: a random endpoint at first, so that clients spread. */
  #turn: number;

  constructor(options: {
    readonly endpoints: readonly string[];
    readonly channels: ChannelFactory;
    readonly clock: Clock;
    readonly timers: Timers;
    readonly prng: Prng;
    /** The cluster may have other servers by now: one was removed, or none had an answer. */
    readonly onLost: (isRemoved: boolean) => void;
    readonly onAnswer?: (address: string, header: Header) => void;
  }) {
    assert(options.endpoints.length > 0, "a client needs at least one endpoint");
    this.members = new Members(options.endpoints);
    this.#onAnswer = options.onAnswer;
    this.#makeChannel = options.channels;
    this.#clock = options.clock;
    this.#timers = options.timers;
    this.patience = new AskedPatience(options.clock);
    this.#onLost = options.onLost;
    this.#checks = new CheckBudget(options.clock);
    const standBy = (address: string): boolean => this.channel(address).standBy();
    this.#standby = new Standby({ clock: options.clock, prng: options.prng, standBy });
    this.#turn = options.prng.nextInteger(0, this.addresses.length - 1);
  }

  /** Endpoints first, then what the cluster's status named of servers that no endpoint leads to. */
  get addresses(): readonly string[] {
    return this.members.addresses;
  }

  /** The endpoints for another client of this process: the given ones, unless one has failed. */
  get seeds(): readonly string[] {
    const { addresses, endpoints } = this.members;
    const areSound = endpoints.every((one) => addresses.includes(one) && !this.#failedAt.has(one));
    return areSound ? endpoints : addresses;
  }

  /** How many servers are known. One may have two addresses: an endpoint, and the one it states. */
  get count(): number {
    return this.members.stated.size || this.members.endpoints.length;
  }

  channel(address: string): RedialingChannel {
    let channel = this.#channels.get(address);
    if (channel === undefined) {
      channel = new RedialingChannel(address, {
        channels: this.#makeChannel,
        clock: this.#clock,
        timers: this.#timers,
        budget: this.#checks,
        onRenewed: (tookMs) => this.#standby.onRenewed(tookMs, this.addresses),
        onReplaced: () => this.#noteReplaced(address),
      });
      this.#channels.set(address, channel);
    }
    return channel;
  }

  /**
   * The best server that is not excluded; undefined when all are. A `watch` shuns servers whose
   * watches were silent; one that is "spread" ignores the last good one: every replica serves it.
   */
  pick(options: {
    readonly group: GroupId | undefined;
    readonly exclude: ReadonlySet<string>;
    readonly watch?: WatchPlace;
    /** Any replica will do, so the leader is no better than the others. */
    readonly mayLag?: boolean | undefined;
  }): string | undefined {
    const leader = options.mayLag ? undefined : this.#leaderAddress(options.group);
    if (leader !== undefined && options.watch === undefined && !this.#failedAt.has(leader)) {
      if (!options.exclude.has(leader) && this.addresses.includes(leader)) return leader;
    }
    const addresses = this.addresses.filter((address) => !options.exclude.has(address));
    const troubles =
      options.watch === undefined ? [this.#failedAt] : [this.#failedAt, this.#silentAt];
    let healthy = addresses.filter((one) => !troubles.some((at) => this.#isRecent(at.get(one))));
    // Calls to a dead shard fail at every server. Other calls must still find those that run.
    if (healthy.length === 0 && options.group !== undefined && options.watch === undefined) {
      const group = String(options.group);
      healthy = addresses.filter((one) => (this.#failedFor.get(one) ?? group) !== group);
    }
    if (this.#keepsToEndpoints) {
      const given = healthy.filter((one) => this.members.endpoints.includes(one));
      if (given.some((one) => !this.#failedAt.has(one))) healthy = given;
    }
    if (leader !== undefined && healthy.includes(leader)) return leader;
    const best = this.#holdersAmong(healthy, options.group);
    const last = best === healthy ? this.#lastGood : this.#lastGoodFor.get(options.group);
    if (options.watch !== "spread" && last !== undefined && best.includes(last)) return last;
    const candidates = best.length > 0 ? best : addresses;
    const all = this.addresses;
    for (let step = 0; step < all.length; step++) {
      const address = all[(this.#turn + step) % all.length];
      if (address !== undefined && candidates.includes(address)) {
        this.#turn = (this.#turn + step + 1) % all.length;
        return address;
      }
    }
    return undefined;
  }

  /** Whether a leader is named whose address nobody has told us. */
  get missesLeaderAddress(): boolean {
    for (const leader of this.#leaders.values()) {
      if (this.#addressOf(leader) === undefined) return true;
    }
    return false;
  }

  /** Whether a renewal is waiting for the answer of any server. */
  get isRenewing(): boolean {
    return [...this.#channels.values()].some(({ isRenewing }) => isRenewing);
  }

  /** Whether the server has answered no call for so long. */
  isSilent(address: string, forMs: number): boolean {
    return this.#clock.nowMs() - (this.#heardAt.get(address) ?? -Infinity) >= forMs;
  }

  /** It has answered a call, if only to refuse it. */
  noteHeard(address: string): void {
    this.#heardAt.set(address, this.#clock.nowMs());
  }

  noteAnswer(address: string, header: Header): void {
    this.noteHeard(address);
    this.patience.note(header.patienceMs);
    this.#failedAt.delete(address);
    this.#lastGood = address;
    this.#lastGoodFor.set(header.group, address);
    this.members.noteAnswer(header.serverId, address);
    this.#onAnswer?.(address, header);
    if (header.leaderServerId === undefined) this.#leaders.delete(header.group);
    else this.#leaders.set(header.group, header.leaderServerId);
  }

  /** It did not answer, or can't at present: others are asked first for a while. */
  noteFailure(address: string, refusal: Refusal, isPoll = false): void {
    if (isRedialled(refusal)) return;
    if (isRemoved(refusal)) this.#onLost(true);
    this.#avoid(address, refusal.metadata["group"]);
    // A poll must leave nothing behind that keeps the process alive.
    if (!isPoll) this.#balanced(address)?.seekLeader();
  }

  /** A call that leases depend on is still waiting for it, and goes to another server too. */
  noteLate(address: string): void {
    this.#avoid(address, undefined);
    // With an endpoint for each server, the copies of the call reach them all.
    if (this.members.endpoints.length < this.count) this.#balanced(address)?.seekLeader("late");
  }

  /** For a renewal that has gone through none of these channels. */
  noteRenewed(leaseMs: number, tookMs: number): void {
    this.#checks.noteLease(leaseMs);
    this.#standby.onRenewed(tookMs, this.addresses);
  }

  /** Who begins a watch anew for its silence must not be led to the same few servers for ever. */
  noteSilentWatch(address: string): void {
    this.#silentAt.set(address, this.#clock.nowMs());
  }

  noteHolders(shards: readonly ShardServers[]): void {
    this.#holders = new Map(shards.map(({ group, serverIds }) => [group, serverIds]));
  }

  noteNoneAnswers(): void {
    this.#onLost(false);
  }

  /** Takes the list of servers from a status, and closes the channels to those that have left. */
  noteServers(
    status: ClusterStatus,
    read: { readonly isCurrent: boolean; readonly address?: string; readonly isPoll?: boolean },
  ): void {
    const { members } = this;
    const { serverId } = status.header;
    const before = members.answeredFrom.get(serverId);
    if (read.isPoll !== true) this.#keepsToEndpoints = false;
    if (read.isCurrent && read.address !== undefined) {
      // The server may have moved away from an endpoint that was another name for it.
      if (this.#failedAt.has(before ?? "")) members.noteAnswer(serverId, read.address);
      if (read.isPoll === true) this.#lastGood ??= read.address;
    }
    if (!members.noteList(status, read.address ?? before, read.isCurrent)) return;
    const known = new Set([...members.addresses, ...members.stated.values()]);
    for (const [address, channel] of this.#channels) {
      if (known.has(address)) continue;
      channel.close();
      this.#channels.delete(address);
      this.#failedAt.delete(address);
      this.#failedFor.delete(address);
      this.#silentAt.delete(address);
      this.#heardAt.delete(address);
    }
  }

  close(): void {
    for (const channel of this.#channels.values()) channel.close();
    this.#channels.clear();
  }

  #avoid(address: string, forGroup: string | undefined): void {
    this.#failedFor.set(address, forGroup);
    this.#failedAt.set(address, this.#clock.nowMs());
    if (this.#lastGood === address) this.#lastGood = undefined;
  }

  /** The channel, if the address may be a load balancer's. */
  #balanced(address: string): RedialingChannel | undefined {
    const stated = [...this.members.stated.values()];
    return stated.length > 1 && !stated.includes(address) ? this.#channels.get(address) : undefined;
  }

  /** The server was not to blame, and whatever forgot this connection may have forgotten all. */
  #noteReplaced(address: string): void {
    this.#failedAt.delete(address);
    this.#silentAt.delete(address);
    this.#lastGood = address;
    for (const channel of this.#channels.values()) channel.suspect();
  }

  /** All of them, if none is known to hold the group. */
  #holdersAmong(addresses: readonly string[], group: GroupId | undefined): readonly string[] {
    const holders = this.#holders.get(group)?.map((server) => this.#addressOf(server));
    const among = holders && addresses.filter((address) => holders.includes(address));
    return among?.length ? among : addresses;
  }

  #leaderAddress(group: GroupId | undefined): string | undefined {
    const leader = group === undefined ? undefined : this.#leaders.get(group);
    return leader === undefined ? undefined : this.#addressOf(leader);
  }

  #addressOf(server: ServerId): string | undefined {
    const answered = this.members.answeredFrom.get(server);
    if (answered !== undefined && this.addresses.includes(answered)) return answered;
    return this.#keepsToEndpoints ? undefined : this.members.stated.get(server);
  }

  #isRecent(failedAt: MonotonicMs | undefined): boolean {
    return failedAt !== undefined && this.#clock.nowMs() - failedAt < FAILURE_MEMORY_MS;
  }
}

// Connects a storage node to the servers that it does not use, while renewals are fast (law 51).
// Otherwise a failover would begin with a handshake for each node, and each costs a server as much
// as dozens of renewals. Random waits spread a fleet's dials to a server that has restarted.

interface Plan {
  readonly atMs: number;
  readonly spreadMs: number;
}

interface StandbyOptions {
  readonly clock: Clock;
  readonly prng: Prng;
  /** Returns whether it had to dial. */
  readonly standBy: (address: string) => boolean;
}

class Standby {
  readonly #with: StandbyOptions;
  #plans = new Map<string, Plan>();

  constructor(options: StandbyOptions) {
    this.#with = options;
  }

  onRenewed(tookMs: number, addresses: readonly string[]): void {
    if (tookMs > CALM_MS) return;
    this.#plans = new Map(addresses.map((address) => [address, this.#follow(address)]));
  }

  #follow(address: string): Plan {
    const { clock, prng, standBy } = this.#with;
    const plan = this.#plans.get(address);
    const nowMs = clock.nowMs();
    if (plan !== undefined && nowMs < plan.atMs) return plan;
    const hasDialled = plan !== undefined && standBy(address);
    const spreadMs = hasDialled ? Math.min(SPREAD_MS_MAX, 2 * plan.spreadMs) : SPREAD_MS;
    return { atMs: nowMs + spreadMs * prng.nextFraction(), spreadMs };
  }
}
