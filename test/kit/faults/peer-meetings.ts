/**
 * How the servers of a simulated network meet: the Hello exchange of net/ with its judgement of
 * peers and stores (law 30), and what each process remembers of the others' acknowledgements. Two
 * processes have met when each has accepted the other's Hello; nothing is heeded before. They stay
 * so while both live and list each other: a broken connection between processes that know each
 * other tells them nothing new.
 */

import type { ServerId } from "../../../src/common/base/brands.ts";
import {
  dials,
  localIds,
  type Refusal,
  refusalOf,
  removed,
} from "../../../src/directory/net/connect/handshake.ts";
import {
  heedRefusal,
  refusalByStores,
  SeenByGroup,
  type Standing,
} from "../../../src/directory/net/connect/standing.ts";
import { DEFAULT_TUNING } from "../../../src/directory/net/tuning.ts";
import type { Envelope } from "../../../src/directory/raft/messages.ts";
import type { SeenAcknowledged } from "../../../src/directory/net/wire/peer-forward.ts";
import type { ProcessClock } from "../virtual/process-clock.ts";
import type { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";

/** One process of a server. */
export interface Meeter {
  readonly self: ServerId;
  readonly clock: ProcessClock;
  /** Of this process alone. */
  readonly bootNonce: string;
  readonly standing: Standing;
  /** Whether a server is on this one's list of peers: it dials no other, and lets none in. */
  readonly isPeer: (server: ServerId) => boolean;
}

interface StoreHello {
  readonly from: ServerId;
  readonly storeUuid: string;
  readonly isJoined: boolean;
  readonly servers: ReturnType<Standing["servers"]>;
  readonly acknowledged: readonly SeenAcknowledged[];
}

export interface PeerMeetingsOptions {
  readonly world: VirtualClock;
  readonly delayMs: () => number;
  /** Whether what the one process sends reaches the other one now. */
  readonly isConnected: (from: Meeter, to: Meeter) => boolean;
}

export class PeerMeetings {
  readonly #options: PeerMeetingsOptions;
  readonly #met = new WeakMap<Meeter, Set<Meeter>>();
  readonly #seen = new WeakMap<Meeter, Map<ServerId, SeenByGroup>>();

  constructor(options: PeerMeetingsOptions) {
    this.#options = options;
  }

  haveMet(one: Meeter, other: Meeter): boolean {
    return this.#met.get(one)?.has(other) === true;
  }

  /** Whether a process has met any process of a server. */
  knows(one: Meeter, server: ServerId): boolean {
    return [...(this.#met.get(one) ?? [])].some(({ self }) => self === server);
  }

  /** Neither heeds the other any more before they meet anew. Answers whether they had met. */
  part(one: Meeter, other: Meeter): boolean {
    this.#met.get(other)?.delete(one);
    return this.#met.get(one)?.delete(other) === true;
  }

  /** One exchange of Hellos. It may come to nothing, and is not repeated. */
  begin(one: Meeter, other: Meeter, onMet: () => void): void {
    const [dialler, called] = inRoles(one, other);
    dialler.clock.enter(() => {
      if (dialler.standing.distrust() !== undefined) return;
      if (!dialler.isPeer(called.self)) return this.#knock(called, dialler);
      const hello = this.#helloOf(dialler, called);
      this.#tell(dialler, called, () => this.#onHello(dialler, called, hello, onMet));
    });
  }

  /**
   * Two that have met have a connection again. On each the dialler's first message shows that it
   * has accepted the other end, which may have missed it before.
   */
  reconnect(one: Meeter, other: Meeter): void {
    const [dialler, called] = inRoles(one, other);
    this.#tell(dialler, called, () => called.standing.onRemembered(dialler.self));
  }

  /** A process has got a message from a peer's process of that nonce. */
  note(receiver: Meeter, from: ServerId, envelope: Envelope, bootNonce: string): void {
    this.#seenOf(receiver, from).note(envelope, bootNonce);
  }

  /** Of one that is not dialled. What it tells may have the other one begin anew. */
  #knock(knocker: Meeter, other: Meeter): void {
    const knock = (): void => {
      const { standing } = knocker;
      const servers = standing.servers();
      if (standing.distrust() !== undefined || !knocker.isPeer(other.self)) return;
      if (servers === undefined || standing.isRemoved(other.self)) return;
      this.#tell(knocker, other, () => {
        other.standing.onServers(servers);
        const isPast = !other.isPeer(knocker.self) && other.standing.isRemoved(knocker.self);
        if (isPast) this.#refuse(other, knocker, removed(knocker.self));
      });
    };
    this.#options.world.after(DEFAULT_TUNING.knockMs, () => knocker.clock.enter(knock));
  }

  // ---- The called end

  #onHello(dialler: Meeter, called: Meeter, hello: StoreHello, onMet: () => void): void {
    if (hello.servers !== undefined) called.standing.onServers(hello.servers);
    const answer = (): void => {
      const refusal = helloRefusal(hello, called);
      if (refusal !== undefined) {
        this.#refuse(called, dialler, refusal);
        return;
      }
      const ownHello = this.#helloOf(called, dialler);
      this.#tell(called, dialler, () => this.#onAnswer(dialler, called, ownHello, onMet));
    };
    if (helloRefusal(hello, called) !== undefined) answer();
    else whenRemembered(called, hello, answer);
  }

  // ---- The dialling end

  #onAnswer(dialler: Meeter, called: Meeter, hello: StoreHello, onMet: () => void): void {
    if (hello.servers !== undefined) dialler.standing.onServers(hello.servers);
    const accept = (): void => {
      const refusal = refusalByStores(hello, dialler);
      if (refusal !== undefined) {
        this.#refuse(dialler, called, refusal);
        return;
      }
      if (this.haveMet(dialler, called) || !dialler.isPeer(called.self)) return;
      this.#meets(dialler, called);
      this.#meets(called, dialler);
      dialler.standing.onRemembered(called.self);
      this.reconnect(dialler, called);
      onMet();
    };
    // What is to be refused is not remembered either.
    if (refusalByStores(hello, dialler) !== undefined) accept();
    else whenRemembered(dialler, hello, accept);
  }

  #refuse(one: Meeter, other: Meeter, refusal: Refusal): void {
    this.#tell(one, other, () => heedRefusal(one.self, refusal, other.standing));
  }

  #tell(from: Meeter, to: Meeter, run: () => void): void {
    const { world, delayMs, isConnected } = this.#options;
    world.after(delayMs(), () => {
      if (isConnected(from, to)) to.clock.enter(run);
    });
  }

  #helloOf(one: Meeter, to: Meeter): StoreHello {
    const { storeUuid, isJoined } = one.standing;
    const servers = one.standing.servers();
    const acknowledged = this.#seenOf(one, to.self).all;
    return { from: one.self, storeUuid, isJoined, servers, acknowledged };
  }

  #meets(one: Meeter, other: Meeter): void {
    const met = this.#met.get(one) ?? new Set();
    this.#met.set(one, met.add(other));
  }

  #seenOf(one: Meeter, peer: ServerId): SeenByGroup {
    if (one.standing.seenOf !== undefined) return one.standing.seenOf(peer);
    const byPeer = this.#seen.get(one) ?? new Map<ServerId, SeenByGroup>();
    this.#seen.set(one, byPeer);
    let seen = byPeer.get(peer);
    if (seen === undefined) byPeer.set(peer, (seen = new SeenByGroup()));
    return seen;
  }
}

/** As the peer port judges a Hello: who says it, and then by the stores. */
function helloRefusal(hello: StoreHello, called: Meeter): Refusal | undefined {
  const { self, standing, isPeer } = called;
  if (standing.distrust() === undefined && !isPeer(hello.from)) {
    if (standing.isRemoved(hello.from)) return removed(hello.from);
    const ids = localIds({ self: hello.from, clusterId: CLUSTER }, self);
    return refusalOf(ids, { self, clusterId: CLUSTER }, isPeer);
  }
  return refusalByStores(hello, called);
}

/** Nobody here belongs to another one. */
const CLUSTER = "simulated";

/** Who dials, and who is called. */
function inRoles(one: Meeter, other: Meeter): readonly [Meeter, Meeter] {
  return dials(one.self, other.self) ? [one, other] : [other, one];
}

/** Runs at once, or when the peer's store is remembered for good; perhaps never. */
function whenRemembered({ standing }: Meeter, hello: StoreHello, run: () => void): void {
  if (standing.isRemembered(hello.from)) run();
  else void standing.remember(hello.from, hello.storeUuid).then(run);
}
