/**
 * Where the shards are that this server does not hold. It polls the other servers for what they
 * hold and lead, which also shows which of them answer. It is only a hint for routing.
 */

import type { GroupId, ServerId } from "../../../common/base/brands.ts";
import { bool, brandedUint, list, struct, uint } from "../../../common/base/codec.ts";
import { ok } from "../../../common/base/result.ts";
import type { RootState } from "../../machine/root/state.ts";
import { callPeer, type PeerPorts } from "../peers/failover.ts";
import { binaryCodecs, peerMethod, PLAIN_QUESTION } from "../peers/methods.ts";

export interface HeldShard {
  readonly group: GroupId;
  readonly term: number;
  readonly isLeader: boolean;
  readonly serverIds: readonly ServerId[];
  readonly rangeCount: number;
}

const HELD_SHARDS = peerMethod({
  name: "HeldShards",
  ...PLAIN_QUESTION,
  codecs: binaryCodecs(
    struct({}),
    list(
      struct<HeldShard>({
        group: brandedUint<GroupId>(),
        term: uint,
        isLeader: bool,
        serverIds: list(brandedUint<ServerId>()),
        rangeCount: uint,
      }),
    ),
  ),
  serve: ({ holders }: { holders: ShardHolders }) => ok(holders.held),
});
const POLL_CALL = { timeoutMs: 1_000 };

export interface HoldersOptions extends Omit<PeerPorts, "holders"> {
  readonly self: ServerId;
  readonly others: () => readonly ServerId[];
  readonly rootState: () => RootState;
  /** The shards that this server answers for. */
  readonly held: () => readonly HeldShard[];
  readonly remote: () => readonly GroupId[];
  /** Returns the leader that this server's replica follows, or else the polled one. */
  readonly knownLeader: (group: GroupId) => ServerId | undefined;
}

export class ShardHolders {
  readonly #options: HoldersOptions;
  readonly #lastAnswered = new Map<GroupId, ServerId>();
  /** Of the servers that answered the last poll. */
  readonly #reports = new Map<ServerId, readonly HeldShard[]>();

  constructor(options: HoldersOptions) {
    this.#options = options;
  }

  get held(): readonly HeldShard[] {
    return this.#options.held();
  }

  /** The shards that other servers answer for. */
  get remote(): readonly GroupId[] {
    return this.#options.remote();
  }

  /** Resolves with the servers that answer, this one included. */
  async poll(): Promise<readonly ServerId[]> {
    const { self } = this.#options;
    const asked = new Set([...this.#options.others(), ...this.#reports.keys()]);
    const ports = { ...this.#options, holders: this };
    await Promise.all(
      [...asked].map(async (server) => {
        const call = { server, method: HELD_SHARDS, request: {} };
        const report = await callPeer(ports, call, POLL_CALL);
        if (report.ok) this.#reports.set(server, report.value);
        else this.#reports.delete(server);
      }),
    );
    return [self, ...this.#reports.keys()];
  }

  /** The best informed first. */
  reportsOf(group: GroupId): readonly (HeldShard & { readonly server: ServerId })[] {
    return [...this.#reports]
      .flatMap(([server, held]) =>
        held.filter((one) => one.group === group).map((one) => ({ ...one, server })),
      )
      .toSorted((a, b) => b.term - a.term || Number(b.isLeader) - Number(a.isLeader));
  }

  leaderOf(group: GroupId): ServerId | undefined {
    const [best] = this.reportsOf(group);
    return best?.isLeader === true ? best.server : undefined;
  }

  /** Lists the servers to ask, in order. The root knows of a move or a split before a poll does. */
  candidates(group: GroupId, target: "leader" | "holder" = "holder"): readonly ServerId[] {
    const { knownLeader, others, rootState, self } = this.#options;
    if (target === "leader") return [knownLeader(group) ?? self].filter((id) => id !== self);
    const { shardPlacements, split } = rootState();
    const recorded =
      (split?.child === group ? split : shardPlacements.get(group))?.serverIds ?? others();
    const polled = this.reportsOf(group).map(({ server }) => server);
    const proven = recorded.filter((id) => id === this.#lastAnswered.get(group));
    return [...new Set([...polled, ...proven, ...recorded])].filter((id) => id !== self);
  }

  onAnswer(group: GroupId, server: ServerId): void {
    this.#lastAnswered.set(group, server);
  }

  isSilent(server: ServerId): boolean {
    return !this.#reports.has(server);
  }

  /** It is asked last until it answers a poll again. */
  onSilent(server: ServerId): void {
    this.#reports.delete(server);
  }
}
