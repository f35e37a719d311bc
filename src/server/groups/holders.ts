/**
 * Where the shards are that this server does not hold. It polls the other servers for what they
 * hold and lead, which also shows which of them answer. It is only a hint for routing.
 */

import type { GroupId, ServerId } from "../../base/brands.ts";
import { bool, brandedUint, list, struct, uint } from "../../base/codec.ts";
import { askPeer, type PeerCall, peerHandler, type PeerHandler } from "../peers/peer-calls.ts";
import type { RootState } from "../../machine/root/state.ts";
import type { Forwarder } from "../../replica/ports.ts";
import type { Duty } from "./duty-runner.ts";

const POLL_MS = 500;

export interface HeldShard {
  readonly group: GroupId;
  readonly term: number;
  readonly isLeader: boolean;
  readonly serverIds: readonly ServerId[];
  readonly rangeCount: number;
}

const HELD_CALL: PeerCall<object, readonly HeldShard[]> = {
  method: "/cadastre.peer.v1.Peer/HeldShards",
  question: struct({}),
  answer: list(
    struct<HeldShard>({
      group: brandedUint<GroupId>(),
      term: uint,
      isLeader: bool,
      serverIds: list(brandedUint<ServerId>()),
      rangeCount: uint,
    }),
  ),
  timeoutMs: 1_000,
};

export interface HoldersOptions {
  readonly self: ServerId;
  readonly others: () => readonly ServerId[];
  readonly rootState: () => RootState;
  /** The shards that this server answers for. */
  readonly held: () => readonly HeldShard[];
  readonly remote: () => readonly GroupId[];
  readonly forwarder: Forwarder;
}

export class ShardHolders {
  readonly #options: HoldersOptions;
  /** Of the servers that answered the last poll. */
  readonly #reports = new Map<ServerId, readonly HeldShard[]>();

  constructor(options: HoldersOptions) {
    this.#options = options;
  }

  readonly answerPeer: PeerHandler = peerHandler(HELD_CALL, () => this.#options.held());

  /** The shards that other servers answer for. */
  get remote(): readonly GroupId[] {
    return this.#options.remote();
  }

  /** Polls overlap, so that a frozen server does not delay the news from the others. */
  readonly poller: Duty = {
    where: () => (this.remote.length > 0 ? [this] : []),
    everyMs: POLL_MS,
    next: () => void this.poll(),
  };

  /** Resolves with the servers that answer, this one included. */
  async poll(): Promise<readonly ServerId[]> {
    const { forwarder, self } = this.#options;
    const asked = new Set([...this.#options.others(), ...this.#reports.keys()]);
    await Promise.all(
      [...asked].map(async (server) => {
        const report = await askPeer(forwarder, server, HELD_CALL, {});
        if (report === undefined) this.#reports.delete(server);
        else this.#reports.set(server, report);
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

  /** Whom to ask, in this order. The root knows of a move or a split before the next poll does. */
  candidates(group: GroupId): readonly ServerId[] {
    const { rootState, self } = this.#options;
    const { shardPlacements, split } = rootState();
    const recorded = (split?.child === group ? split : shardPlacements.get(group))?.serverIds;
    const polled = this.reportsOf(group).map(({ server }) => server);
    return [...new Set([...polled, ...(recorded ?? this.#options.others())])].filter(
      (id) => id !== self,
    );
  }

  /** It is asked last until it answers a poll again. */
  onSilent(server: ServerId): void {
    this.#reports.delete(server);
  }
}
