// Steps that do not help (law 59), one case each. `npm run sim -- --planner` draws and mixes them.
import { describe, expect, test } from "vitest";
import { Prng } from "../../../src/common/base/prng.ts";
import { there } from "../../kit/there.ts";
import { Fault } from "../gray/waits/fault.ts";
import { anyKey, edge, hotKey, type Load, LOADS } from "./loads.ts";
import { CALLERS, KEYS, KEYSPACE, Stage } from "./stage.ts";
import { MINUTE_MS, ON_ABORT, slowLoad } from "./troubles.ts";

const SLOW = { timeout: 120_000 };

async function stageOf(ids: string, balanceBy: "count" | "load", hasStore = false) {
  const stage = new Stage();
  await stage.create(hasStore ? { data: "local", replicas: 1 } : { data: "shared" }, balanceBy);
  for (const id of ids) await stage.start(id, hasStore);
  await stage.cluster.clock.advance(30_000);
  return stage;
}

async function pass(stage: Stage, minutes: number, load: Load): Promise<void> {
  for (let second = 0; second < 60 * minutes; second++) {
    load();
    await stage.cluster.clock.advance(1_000);
  }
}

async function problemsOf(stage: Stage): Promise<string> {
  const { problems, verdict } = await stage.verdict();
  const lines = problems.map((one) => `${one.summary}: ${one.cause}: ${one.remedy}`);
  return [verdict, ...lines].join("\n");
}

async function explain(stage: Stage, key: string): Promise<string> {
  const { rangeId } = stage.rangeOf(key);
  return (await stage.run(stage.operator.client.ownership.explainRange({ rangeId }))).message;
}

describe("a hot edge", () => {
  test.for([
    ["rising", 1_000, "w", 1],
    ["rising", 5_000, "w", 1],
    ["falling", 100, "h", -1],
  ] as const)("of %s keys with %d ms of skew is not split", SLOW, async ([, ms, prefix, sign]) => {
    const stage = await stageOf("abc", "load");
    await pass(stage, 5, edge(stage, Prng.fromSeed(1), ms, [prefix], sign));
    expect(stage.rangeCount).toBe(8);
    const why = /newest keys, so splitting cannot spread them[;:] put a hash bucket before/;
    expect(await explain(stage, prefix)).toMatch(why);
    expect(await problemsOf(stage)).toMatch(/^healthy\nkeyspace kv: balancing cannot spread 1 /);
    expect(await problemsOf(stage)).toMatch(why);
  });

  test("that the samples do not show is split ever more rarely, and in two", SLOW, async () => {
    const stage = await stageOf("abc", "load");
    const load = edge(stage, Prng.fromSeed(1), 120_000);
    await pass(stage, 9, load);
    const { rangeCount } = stage;
    await pass(stage, 20, load);
    expect(stage.rangeCount - rangeCount).toBe(1);
    const why = /not spread its load.*after \d splits that did not help, the next waits \d+s/;
    expect([await explain(stage, "x"), await problemsOf(stage)]).toEqual([
      expect.stringMatching(why),
      expect.stringMatching(why),
    ]);
  });
});

describe("a range above its size", () => {
  async function sized(bytesOf: (stage: Stage, isLast: boolean, ageS: number) => number) {
    const stage = await stageOf("ab", "load");
    const settings = { keyspace: KEYSPACE, splitBytes: 1e9 };
    await stage.run(stage.operator.client.keyspaces.updateBalancing(settings));
    const requests = edge(stage, Prng.fromSeed(1), 1_000);
    const bornAtMs = new Map<string, number>();
    await pass(stage, 20, () => {
      requests();
      const last = stage.rangeOf("x").rangeId;
      bornAtMs.set(last, bornAtMs.get(last) ?? stage.nowMs);
      for (const node of stage.nodes.values()) {
        for (const { rangeId } of node.ranges()) {
          const ageS = (stage.nowMs - (bornAtMs.get(rangeId) ?? 0)) / 1_000;
          node.seat.addLoad(rangeId, { storedBytes: bytesOf(stage, rangeId === last, ageS) });
        }
      }
    });
    return stage;
  }

  test("is split at a hot edge too, as fast as it grows", SLOW, async () => {
    const stage = await sized((_, isLast, ageS) => (isLast ? 6e8 + 1e7 * ageS : 6e8));
    expect(stage.rangeCount - 8).toBeGreaterThan(15);
  });

  test("is split ever more rarely if one part keeps all the bytes", SLOW, async () => {
    const stage = await sized((_, isLast) => (isLast ? 2e9 : 1));
    expect(stage.rangeCount - 8).toBe(4);
    expect(await explain(stage, "x")).toMatch(/has not divided its data.*after 4 splits/);
  });
});

test("a key that is hot for good is still set apart", SLOW, async () => {
  const stage = await stageOf("abcd", "load");
  await pass(stage, 10, hotKey(stage, Prng.fromSeed(2), 0.28));
  const prng = Prng.fromSeed(3);
  const others = Array.from({ length: 200 }, () => anyKey(prng));
  const neighbours = others.filter((key) => stage.ownerOf(key) === stage.ownerOf("k5000"));
  expect(neighbours.length).toBeLessThan(10);
});

test("a range that overloads whichever node has it moves ever more rarely", SLOW, async () => {
  const stage = await stageOf("ab", "load");
  // All requests are expensive on the node that has k, as if that range filled its cache.
  const load: Load = () => {
    for (const key of KEYS) {
      const micros = stage.ownerOf(key) === stage.ownerOf("k") ? 9_000 : 1_000;
      for (let at = 0; at < 5; at++) stage.admit(key, () => micros);
    }
  };
  const said = new Set<string>();
  for (let minute = 0; minute < 20; minute++) {
    await pass(stage, 1, load);
    said.add(await problemsOf(stage));
  }
  const { stepCount } = stage;
  await pass(stage, 20, load);
  expect(stage.stepCount - stepCount).toBeLessThan(stepCount / 2);
  expect([...said].join()).toMatch(
    /overloaded each node.*moves? that did not help, the next waits/,
  );
});

test("a node that can receive nothing is tried, and the others stay at rest", SLOW, async () => {
  const stage = await stageOf("abc", "load", true);
  const prng = Prng.fromSeed(1);
  const load = LOADS.even(stage, prng);
  await pass(stage, 5, load);
  let isCut = true;
  stage.transfers.intercept = ({ deliver, to }) =>
    to === "x" && isCut ? new Promise(() => {}) : deliver();
  await stage.start("x", true);
  await pass(stage, 5, load);
  const { rangeCount, stepCount } = stage;
  await pass(stage, 10, load);
  expect(stage.rangeCount).toBe(rangeCount);
  expect(stage.stepCount - stepCount).toBeLessThan(6);
  expect(await problemsOf(stage)).toMatch(/^degraded\n.*copies to x keep failing/);
  isCut = false;
  await pass(stage, 14, load);
  const keys = Array.from({ length: 400 }, () => anyKey(prng));
  expect(keys.filter((key) => stage.ownerOf(key) === "x").length).toBeGreaterThan(60);
});

describe("a slow load", () => {
  async function triesOf(ids: string, minutes: number, onAbort: (typeof ON_ABORT)[number]) {
    const stage = await stageOf(ids, "count");
    stage.listener = slowLoad(stage, minutes * MINUTE_MS, onAbort);
    const [fromId, beganMs] = [stage.ownerOf("n"), stage.nowMs];
    await stage.drain(fromId);
    await stage.cluster.until(() => stage.ownerOf("n") !== fromId);
    const undrain = { nodeId: fromId, undrain: true };
    await stage.run(stage.operator.client.ownership.drainNode(undrain));
    const epochs = new Set<number>();
    const said = new Set<string>();
    while (stage.nowMs - beganMs < 100 * MINUTE_MS && (await stage.run(stage.ask())) > 0) {
      epochs.add(stage.rangeOf("n").epoch);
      said.add(await problemsOf(stage)).add(await explain(stage, "n"));
      await stage.cluster.clock.advance(20_000);
    }
    const tookMinutes = Math.round((stage.nowMs - beganMs) / MINUTE_MS);
    return { tryCount: epochs.size, tookMinutes, said: [...said] };
  }

  test("gets twice the time although its listener rejects when it is aborted", SLOW, async () => {
    const { said, ...tries } = await triesOf("abcd", 12, "rejects");
    expect(tries).toEqual({ tryCount: 3, tookMinutes: 27 });
    const why = "2 earlier tries were given up, so this one gets 4 times as long";
    expect(said.filter((one) => one.includes(why)).map((one) => one.split(/\s/)[0])).toEqual(
      expect.arrayContaining(["degraded", expect.stringMatching(/^[a-d]$/)]),
    );
  });

  test("stays listed while the range passes to its next owner", SLOW, async () => {
    const stage = await stageOf("abc", "load");
    stage.listener = slowLoad(stage, 12 * MINUTE_MS, "resolves");
    await stage.drain(stage.ownerOf("n"));
    await stage.cluster.clock.advance(MINUTE_MS);
    const [verdicts, owners] = [new Set<string>(), new Set<string>()];
    for (let round = 0; round < 72; round++) {
      void stage.ask();
      await stage.cluster.clock.advance(5_000);
      verdicts.add((await stage.verdict()).verdict);
      owners.add(stage.ownerOf("n"));
    }
    expect([[...verdicts], owners.size]).toEqual([["degraded"], 2]);
  });

  test("is not repeated at once for the sake of balance", SLOW, async () => {
    const stage = await stageOf("ab", "load");
    stage.listener = slowLoad(stage, 3 * MINUTE_MS, "resolves");
    const fromId = stage.ownerOf("n");
    await stage.drain(fromId);
    await stage.cluster.until(() => stage.ownerOf("n") !== fromId);
    const { epoch } = stage.rangeOf("n");
    // Three ranges overload their node, and n is the one whose move would help most.
    const load: Load = () => {
      for (let at = 0; at < 50; at++) stage.admit(at < 25 ? "n" : at < 40 ? "q" : "t");
    };
    for (let round = 0; round < 30; round++) {
      void stage.ask();
      await pass(stage, 1 / 6, load);
    }
    await stage.start("c", false);
    await pass(stage, 5, load);
    expect(stage.rangeOf("n").epoch).toBe(epoch);
    expect([stage.ownerOf("q"), stage.ownerOf("t")]).toEqual(["c", "c"]);

    // A quick load at the next owner ends the wait.
    stage.listener = () => {};
    await stage.drain(stage.ownerOf("n"));
    await pass(stage, 3, load);
    await stage.start("d", false);
    await pass(stage, 3, load);
    expect(stage.ownerOf("n")).toBe("d");
  });

  test.for(ON_ABORT)("ends with two nodes, if an abort %s it", SLOW, async (onAbort) => {
    const { tookMinutes, tryCount } = await triesOf("ab", 25, onAbort);
    expect(tookMinutes).toBeLessThan(80);
    expect(tryCount).toBeLessThan(15);
  });
});

describe("a drain", () => {
  test("whose receiver never accepts leaves the ranges served", SLOW, async () => {
    const stage = await stageOf("a", "count", true);
    const fault = new Fault({ name: "link.out.accept", way: "hangs" });
    fault.isOn = true;
    await stage.start("x", true, fault);
    await stage.drain("a");
    const shares: number[] = [];
    for (const endMs = stage.nowMs + 20 * MINUTE_MS; stage.nowMs < endMs;) {
      const asked = stage.ask();
      await stage.cluster.clock.advance(10_000);
      shares.push(await asked);
    }
    expect(shares.reduce((a, b) => a + b) / shares.length).toBeLessThan(0.1);
    expect(await problemsOf(stage)).toMatch(/^degraded\n.*moves? stuck.*the last to x/s);
  });

  test.for([true, false])("without a target is listed (local data: %s)", async (hasStore) => {
    const stage = await stageOf("ab", "count", hasStore);
    await stage.run(stage.operator.client.keyspaces.pauseBalancer({ durationMs: 600_000 }));
    await stage.run(there(stage.nodes.get("b")).abandon());
    await stage.drain("a");
    await stage.cluster.clock.advance(30_000);
    expect(await problemsOf(stage)).toMatch(
      /node a keeps \d ranges of kv that no other node may take: .*: start (a|another) storage/,
    );
    await stage.start("c", hasStore);
    await stage.cluster.clock.advance(30_000);
    expect([stage.nodes.get("a")?.ranges(), await problemsOf(stage)]).toEqual([
      [],
      expect.not.stringContaining("node a keeps"),
    ]);
  });
});

test.for([
  ["others reach", true, /^degraded\na client \(.*\) is cut off from owners of kv[^\n]*$/],
  ["nobody else uses", false, /node a is unreachable.*node b is unreachable/s],
] as const)("without a proxy, a client that reaches no owner that %s", async ([, isUsed, said]) => {
  const stage = await stageOf("ab", "count");
  for (const callerId of isUsed ? ["caller-1"] : CALLERS)
    for (const nodeId of "ab") stage.cut(callerId, nodeId, "silent");
  for (let round = 0; round < 12; round++) {
    void stage.ask();
    await stage.cluster.clock.advance(5_000);
  }
  expect(await problemsOf(stage)).toMatch(said);
});

test("the only gateway is blamed for the owners that it misses and clients reach", async () => {
  const stage = await stageOf("ab", "count");
  const askGateway = stage.addGateway("g");
  for (const nodeId of "ab") stage.cut("g", nodeId, "refused");
  for (let round = 0; round < 14; round++) {
    await stage.cluster.clock.advance(5_000);
    askGateway();
    void stage.ask();
  }
  expect(await problemsOf(stage)).toMatch(/^degraded\na gateway .* is cut off[^\n]*$/);
});
