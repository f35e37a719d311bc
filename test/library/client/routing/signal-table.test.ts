// The contract's table, whole: every signal, in every state of the cache, with the directory up and
// down. Node n1 gives the signal for ever; when it is first called, its range goes to n2.
import { describe, expect, test } from "vitest";
import { type RouteCache, RouteError, type Signal } from "../../../../src/library/client/index.ts";
import { REASON_NAMES } from "../../../../src/common/wire/errors.ts";
import { record, span } from "../support.ts";
import {
  coldBench,
  LEASE_MS,
  LEFT,
  MemoryStore,
  MOVED,
  redirect,
  REFUSED_CONNECTION,
  RoutingBench,
  said,
} from "./routing-bench.ts";

const DEADLINE_MS = 12_000;
const RETRY_MS = 70;
/** Pauses double from 25 ms to half a second, at the least. */
const ATTEMPTS_MAX = 6 + DEADLINE_MS / 500;

/** When the directory is asked, in ms from the first call. */
const ASKED = {
  atOnce: [0, 5],
  afterBackoff: [RETRY_MS, 200],
  afterAThird: [LEASE_MS / 3, LEASE_MS / 3 + 1_100],
  afterALease: [LEASE_MS, LEASE_MS + 2_000],
} as const;
type Action = keyof typeof ASKED | "follow" | "stay" | "giveUp";

const later = { retryAfterMs: RETRY_MS };
const CONTRACT: readonly (readonly [string, Signal | "hangs", Action])[] = [
  ["NOT_OWNER", redirect(MOVED), "follow"],
  ["NOT_OWNER, naming nobody", said("NOT_OWNER"), "atOnce"],
  ["NOT_OWNER, naming a range without owner", redirect({ ...MOVED, node: undefined }), "atOnce"],
  ["NOT_OWNER, naming an older epoch", redirect({ ...MOVED, epoch: 7 }), "afterALease"],
  ["STALE_EPOCH", said("STALE_EPOCH", { metadata: { currentEpoch: "11" } }), "atOnce"],
  [
    "STALE_EPOCH, naming the same",
    said("STALE_EPOCH", { descriptors: [record(LEFT).descriptor] }),
    "afterALease",
  ],
  ["TRANSIENT", said("TRANSIENT", later), "stay"],
  ["TRANSIENT, behind", said("TRANSIENT", { metadata: { currentEpoch: "7" } }), "afterALease"],
  ["TRANSIENT, cut off", said("TRANSIENT", { metadata: { cause: "behind" } }), "afterALease"],
  ["OVERLOADED", said("OVERLOADED", later), "stay"],
  ["UNCERTAIN", said("UNCERTAIN", later), "stay"],
  ["LOST_AUTHORITY", said("LOST_AUTHORITY", later), "afterBackoff"],
  ["UNTRUSTED", said("UNTRUSTED", later), "afterBackoff"],
  ["UNOWNED", said("UNOWNED", later), "afterBackoff"],
  ["WRONG_NODE", said("WRONG_NODE"), "atOnce"],
  ["WRONG_GROUP", said("WRONG_GROUP"), "atOnce"],
  ["no connection", REFUSED_CONNECTION, "atOnce"],
  ["no answer", "hangs", "afterAThird"],
];
const OTHERS = REASON_NAMES.filter((reason) => CONTRACT.every(([name]) => name !== reason));
const SIGNALS = [...CONTRACT, ...OTHERS.map((reason) => [reason, said(reason), "giveUp"] as const)];

const STATES: Readonly<Record<string, (world: RoutingBench) => Promise<RouteCache>>> = {
  cold: (world) => world.open(),
  warm: (world) => world.warm(),
  "read from a file": async (world) => {
    const store = new MemoryStore();
    await (await world.warm({ store })).close();
    return world.open({ store });
  },
  "led by a hint": async (world) => {
    world.commit({ ...LEFT, end: "b", epoch: 7, node: "n3" }, { ...LEFT, id: "r3", start: "b" });
    const cache = await world.warm();
    world.nodes = ({ nodeId }) => (nodeId === "n3" ? redirect(LEFT) : undefined);
    await world.ask(cache);
    world.sent.length = 0;
    return cache;
  },
  "content with local answers": (world) => world.warm({ lookups: "local" }),
  "watching other keys": (world) => world.warm({ watch: span("x", "z") }),
  watching: (world) => world.warm({ watch: true }),
  "with a silent watch": async (world) => {
    world.network.watches.clear();
    return world.warm({ watch: true });
  },
};

async function play(state: string, signal: Signal | "hangs", isUp: boolean) {
  const world = new RoutingBench();
  const cache = (await STATES[state]?.(world)) as RouteCache;
  world.nodes = ({ nodeId }) => {
    if (world.sent.length === 1) {
      world.commit(MOVED);
      world.isUp = isUp;
      world.network.calls.length = 0;
    }
    return nodeId === "n1" ? signal : undefined;
  };
  const ended = await world.ask(cache, "a", { deadlineMs: DEADLINE_MS });
  const askedMs = world.lookups.map(({ atMs }) => atMs - (world.sent[0]?.atMs ?? 0));
  return { askedMs, cache, ended, sent: world.sent };
}

describe.each(Object.keys(STATES))("a cache that is %s", (state) => {
  test.each(SIGNALS)("meets %s, the directory up and down", async (_, signal, prescribed) => {
    // Where n2 is, a cold cache has not heard.
    const action = prescribed === "follow" && state === "cold" ? "atOnce" : prescribed;
    for (const isUp of [true, false]) {
      const { askedMs, cache, ended, sent } = await play(state, signal, isUp);
      const isTold = state === "watching" && isUp && action !== "giveUp";
      const asks = action in ASKED && !isTold;
      const arrives = action === "follow" || isTold || (asks && isUp);
      const path = sent.map(({ epoch, nodeId }) => `${nodeId}@${epoch}`).join(" ");
      expect(path).toMatch(arrives ? /^(n1@10 )+n2@11$/ : /^n1@10( n1@10)*$/);
      expect(ended instanceof RouteError).toBe(!arrives);
      expect(new Set(sent.map(({ operationId }) => JSON.stringify(operationId))).size).toBe(1);
      expect(sent.length).toBeLessThanOrEqual(action === "giveUp" ? 1 : ATTEMPTS_MAX);
      expect(ended.tookMs).toBeLessThanOrEqual(DEADLINE_MS + 60);
      // It goes on trying to the end: an attempt takes 3 s at most, a refresh and a pause 1 s.
      const triedMs = (sent.at(-1)?.atMs ?? 0) - (sent[0]?.atMs ?? 0);
      if (!arrives && action !== "giveUp") expect(triedMs).toBeGreaterThan(DEADLINE_MS - 5_100);
      if (action === "follow") expect(ended.tookMs).toBeLessThan(5);
      if (action === "stay" && !isTold) {
        expect((sent[1]?.atMs ?? 0) - (sent[0]?.atMs ?? 0)).toBeGreaterThanOrEqual(RETRY_MS);
      }
      if (!asks || isUp) expect(askedMs).toHaveLength(Number(asks));
      expect(cache.stats().lookups).toBeLessThanOrEqual(3 + DEADLINE_MS / 2_000);
      if (!asks) continue;
      const [fromMs, toMs] = ASKED[action as keyof typeof ASKED];
      expect(askedMs[0]).toBeGreaterThanOrEqual(fromMs);
      expect(askedMs[0]).toBeLessThanOrEqual(toMs + (state === "watching" ? 1_000 : 0));
    }
  });
});

test("a cache that is cold while the directory is down sends nothing, and says so", async () => {
  const { cache, world } = await coldBench();
  world.isUp = false;
  const ended = await world.ask(cache, "a", { deadlineMs: DEADLINE_MS });
  expect(ended).toMatchObject({ advice: "retry", outcome: "notApplied" });
  expect(world.sent).toEqual([]);
  expect(cache.stats().lookups).toBeLessThanOrEqual(3 + DEADLINE_MS / 2_000);
});
