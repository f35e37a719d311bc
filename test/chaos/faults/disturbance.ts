/**
 * What is done to a cluster while it works. A fault is undone after a while; an operation is an act
 * of an operator that ends by itself, and nothing has to be undone. Both are drawn from the seed by
 * the schedule and know nothing of each other.
 */

import type { Prng } from "../../../src/common/base/prng.ts";
import { delay } from "../../kit/processes/waiting.ts";
import type { ChaosCluster } from "../chaos-cluster.ts";
import type { ChaosServer } from "../chaos-server.ts";
import type { Instrument } from "../host/instruments.ts";
import type { Way } from "./links.ts";
import type { MemberChanges } from "./member-changes.ts";
import type { Passage } from "./tcp-proxy.ts";

/** What disturbances may lay hands on. */
export interface Field {
  readonly cluster: ChaosCluster;
  readonly owners: OwnersField;
  readonly members: MemberChanges;
}

/** The storage nodes, as far as disturbances know them. */
export interface OwnersField {
  /** Kills a storage node's process, and starts the next one of the same node when undone. */
  kill(prng: Prng): Promise<Injected | undefined>;
  /** Does something to the ways of one of them to all servers. */
  impose(prng: Prng, passage: Passage): Injected | undefined;
}

export interface Injected {
  /** Who was hit, for the log of the run. */
  readonly what: string;
  /** The servers that cannot do their part meanwhile, and the ways that cannot be relied on. */
  readonly servers?: readonly number[];
  readonly ways?: readonly Way[];
  /** Undoes it. Called once, whatever else was done meanwhile. */
  readonly heal: () => Promise<void> | void;
  /** Asked after the healing; it counts only if so. Left out where having done it is the proof. */
  readonly hasBitten?: () => boolean;
}

export interface Disturbance {
  readonly name: string;
  readonly kind: "fault" | "operation";
  /** Brings a server into the cluster. That takes long: those whose turn it is open a round. */
  readonly needsSpare?: true;
  readonly instrument?: Instrument;
  /** undefined: there was nobody to do it to just now. */
  readonly inject: (field: Field, prng: Prng) => Promise<Injected | undefined>;
}

/** A start and an election. */
const READY_MS = 5_000;
const LOOK_MS = 200;

/** The leader of the shard half of the time it is known, else any server. */
export async function drawServer({ cluster }: Field, prng: Prng): Promise<number> {
  const any = prng.pick(cluster.ids);
  const wantsLeader = prng.chance(0.5);
  return (wantsLeader ? await cluster.processes.leaderOf(1) : undefined) ?? any;
}

/** Likewise, of those that are fit for a fault, and ready or soon so: others would not feel it. */
export async function drawReady(
  field: Field,
  prng: Prng,
  isFit: (server: ChaosServer) => boolean = () => true,
): Promise<ChaosServer | undefined> {
  const { cluster } = field;
  const endMs = performance.now() + READY_MS;
  const wanted = await drawServer(field, prng);
  while (performance.now() < endMs) {
    for (const server of [wanted, ...cluster.ids].map((id) => cluster.server(id)).filter(isFit)) {
      if ((await cluster.processes.get(server.id, "/readyz"))?.ok === true) return server;
    }
    await delay(LOOK_MS);
  }
  return undefined;
}

/** Of an operation that is over, if it took place. */
export function operated(what: string | undefined): Injected | undefined {
  return what === undefined ? undefined : { what, heal: () => {} };
}
