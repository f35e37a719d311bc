/**
 * Every point at which Cadastre waits for a node or its application (law 50), and how soon the
 * ranges are served again when it hangs or fails for ever on one node.
 */

/**
 * "node" has shared data. "copies" has two replicas of local data, and "sole" has one. "own" is a
 * store that copies its data by itself.
 */
export type Kind = "node" | "worker" | "sidecar" | "heartbeat" | "copies" | "sole" | "own";
export type Way = "hangs" | "fails";

export interface Point {
  /** A public callback is named as its interface and member. */
  readonly name: string;
  readonly kinds: readonly Kind[];
  /** Default: both. A synchronous callback that hangs stops the whole process, as a crash does. */
  readonly ways?: readonly Way[];
  /** The longest that a key may go unserved. Default: a lease and a hand-over. */
  readonly withinMs?: number;
  /** Words that the verdict must have, if a key goes unserved for a minute. */
  readonly step?: string;
}

export const LEASE_MS = 10_000;
const USUAL_MS = 3 * LEASE_MS;
/** One look of the scene, which may meet an ordinary hand-over. */
const HAND_OVER_MS = 2_000;
/** The minute of law 50, the wait for other nodes' reports, and a lease. */
const ACCEPTANCE = { withinMs: 85_000, step: "accepted" };
const LOAD = { withinMs: 320_000, step: "listener" };
/** A sidecar's default. */
export const HOOK_TIMEOUT_MS = 30_000;

const FAILS = ["fails"] as const;
const HANGS = ["hangs"] as const;
const LIBRARY = ["node", "worker", "sidecar"] as const;
const STORES = ["copies", "sole"] as const;
const CALLS = ["renew", "accept", "release", "reportReadiness", "watch", "listKeyspaces", "all"];

export const POINTS: readonly Point[] = [
  // The owner serves while its successor prepares, so these must interrupt no key.
  { name: "IncomingEvents.incoming", kinds: ["node", "worker"], withinMs: HAND_OVER_MS },
  { name: "hook.incoming", kinds: ["sidecar"], withinMs: HAND_OVER_MS },
  { name: "hook.cancelled", kinds: ["sidecar"], withinMs: HAND_OVER_MS },
  { name: "NodeEvents.acquired", kinds: ["node", ...STORES], ...LOAD },
  { name: "NodeEvents.releasing", kinds: ["node", "copies"] },
  { name: "NodeEvents.lost", kinds: ["node"], ...LOAD },
  { name: "NodeEvents.reshaped", kinds: ["node"], ...LOAD },
  { name: "SeatOptions.decideBounds", kinds: ["node", "worker"] },
  { name: "SeatOptions.isHealthy", kinds: [...LIBRARY, "copies"], ways: FAILS },
  // A function that hangs is one that never returns after it was told to stop. It looks like a
  // slow save, which balancing must not cut short (law 56): five minutes, and then 45 s.
  { name: "WorkFunction", kinds: ["worker"], ways: HANGS, withinMs: 345_000, step: "worker" },
  { name: "WorkFunction", kinds: ["worker"], ways: FAILS, withinMs: 45_000 },
  ...["acquired", "releasing", "lost", "reshaped", "reset"].map((event): Point => {
    return { name: `hook.${event}`, kinds: ["sidecar"], ...LOAD };
  }),
  { name: "EpochMemory.remember", kinds: [...LIBRARY, ...STORES], ...ACCEPTANCE },
  { name: "EpochMemory.origins.note", kinds: ["node"], ...ACCEPTANCE },
  ...["snapshot", "changes", "apply", "drop", "receipt", "sizeBytes", "freeBytes"].map(
    (method): Point => ({
      name: `RangeMover.${method}`,
      kinds: STORES,
      ...ACCEPTANCE,
      step: "store",
    }),
  ),
  ...["get", "page"].map((method): Point => {
    return { name: `ReceiptTable.${method}`, kinds: STORES, ...ACCEPTANCE, step: "store" };
  }),
  ...["position", "hasReached", "drop"].map((method): Point => {
    return { name: `SelfReplicatingStore.${method}`, kinds: ["own"], ...ACCEPTANCE, step: "" };
  }),
  { name: "ORDER_TAKE", kinds: ["heartbeat"], ...ACCEPTANCE },
  { name: "ORDER_RELEASE", kinds: ["heartbeat"], ways: HANGS },
  ...["out", "back"].flatMap((direction): Point[] => [
    ...CALLS.map((call): Point => {
      const limits = call === "listKeyspaces" || call === "accept" ? LOAD : ACCEPTANCE;
      return {
        name: `link.${direction}.${call}`,
        kinds: ["node"],
        ways: HANGS,
        ...limits,
        step: "",
      };
    }),
    {
      name: `link.${direction}.all`,
      kinds: ["worker", "sidecar", "copies"],
      ways: HANGS,
      withinMs: 45_000,
    },
    { name: `link.${direction}.checkIn`, kinds: ["copies"], ways: HANGS, ...ACCEPTANCE },
    { name: `link.${direction}.transfer`, kinds: STORES, ...ACCEPTANCE, step: "" },
    { name: `link.${direction}.beat`, kinds: ["heartbeat"], ways: HANGS, withinMs: 45_000 },
  ]),
  // As behind a wrong MTU: only the answers that list ranges are lost.
  { name: "link.back.updates", kinds: ["heartbeat"], ways: HANGS, withinMs: 45_000 },
];

export interface Wait extends Required<Omit<Point, "kinds" | "ways">> {
  /** For `--fault`. */
  readonly id: string;
  readonly kind: Kind;
  readonly way: Way;
}

export const WAITS: readonly Wait[] = POINTS.flatMap((point) => {
  const { kinds, name, step = "", ways = ["hangs", "fails"], withinMs = USUAL_MS } = point;
  return kinds.flatMap((kind) =>
    ways.map((way) => ({ id: `${kind}:${name}:${way}`, kind, name, way, withinMs, step })),
  );
});
