// Alarms: when and where they run, that they take effect once, and what they cost.
import { describe, expect, test, vi } from "vitest";
import { STATE_STORES } from "../../../src/library/node/state/state-store.ts";
import { there } from "../../kit/there.ts";
import { increment, StateWorld, STORES } from "./world.ts";

const HOUR_MS = 3_600_000;

function setAlarm(world: StateWorld, inMs: number, key = "k") {
  return world.post(({ state }) => state.setAlarm(Date.now() + inMs), key);
}

async function problems(world: StateWorld): Promise<string> {
  return JSON.stringify(await world.cadastre.client.directory.getVerdict({}));
}

describe.each(STORES)("an alarm on the %s store", (kind) => {
  test("runs once at its time, with the key's context", async () => {
    const world = await StateWorld.start(kind);
    const runs: [string, number][] = [];
    world.onAlarm = (context) => (
      runs.push([context.key, world.clock.nowMs()]),
      increment(context)
    );
    const startMs = world.clock.nowMs();
    await setAlarm(world, 9_000, "late");
    await setAlarm(world, 3_000, "early");
    await setAlarm(world, -HOUR_MS, "past");
    await world.pass(20_000);
    const seconds = runs.map(([key, atMs]) => [key, Math.round((atMs - startMs) / 1_000)]);
    expect(seconds).toEqual([
      ["past", 0],
      ["early", 3],
      ["late", 9],
    ]);
    expect(await world.rows("early")).toEqual({ count: "1" });
  });

  test("can be replaced, deleted and set again by its handler", async () => {
    const world = await StateWorld.start(kind);
    world.onAlarm = async (context) => {
      if (Number(await increment(context)) < 3) context.state.setAlarm(0);
    };
    await setAlarm(world, 1_000, "deleted");
    await world.post(({ state }) => state.deleteAlarm(), "deleted");
    await world.post(({ state }) => (state.setAlarm(0), { status: 500 }), "dropped");
    await setAlarm(world, 1_000);
    await setAlarm(world, 5_000);
    await world.pass(3_000);
    expect(await world.rows()).toEqual({});
    await world.pass(3_000);
    const rows = await Promise.all(["k", "deleted", "dropped"].map((key) => world.rows(key)));
    expect(rows).toEqual([{ count: "3" }, {}, {}]);
  });

  test("that a request deletes while it waits for the turn does not run", async () => {
    const world = await StateWorld.start(kind);
    world.onAlarm = increment;
    await setAlarm(world, 500);
    await world.post(async ({ state }) => (state.deleteAlarm(), await world.pass(2_000)));
    await world.pass(2_000);
    expect(await world.rows()).toEqual({});
  });

  test("follows its key through a failover, a restart and a move", async () => {
    const world = await StateWorld.start(kind, "abc", { replicas: 3 });
    const runs: string[] = [];
    world.onAlarm = (context, id) => (runs.push(`${context.key} ${id}`), increment(context));
    await setAlarm(world, 2_000, "missed");
    await setAlarm(world, 40_000, "later");
    await world.kill("a");
    await world.pass(4_000);
    await world.grant(world.node("b"));
    await world.pass(3_000);
    await world.serve("a");
    await world.inSync(3);
    await world.grant(world.node("a"));
    await world.pass(45_000);
    expect(runs).toEqual(["missed b", "later a"]);
    expect(await world.rows("missed")).toEqual({ count: "1" });
  });
});

test("a failing alarm is retried ever later, writes nothing, and shows in the status", async () => {
  const world = await StateWorld.start("memory");
  const runs: number[] = [];
  const ids = new Set<string>();
  world.onAlarm = async (context) => {
    await increment(context);
    if (context.key === "sound") return;
    ids.add(context.operationId);
    if (runs.push(world.clock.nowMs()) < 9) throw new Error("the mail server is down");
  };
  await setAlarm(world, 0);
  await setAlarm(world, 5_000, "sound");
  await world.pass(10_000);
  expect([await world.rows(), await world.rows("sound")]).toEqual([{}, { count: "1" }]);
  expect(await problems(world)).toMatch(/alarmsFail.*the mail server is down/);
  expect(world.warnings[0]).toContain("runs again in 1 s: the mail server is down");
  await world.pass(200_000);
  const gaps = runs.slice(1).map((atMs, at) => Math.round((atMs - there(runs[at])) / 1_000));
  expect(gaps).toEqual([1, 2, 4, 8, 16, 32, 60, 60]);
  expect([ids.size, await world.rows()]).toEqual([1, { count: "1" }]);
  expect(await problems(world)).not.toContain("mail server");
});

test("deleting a failing alarm clears the status at once", async () => {
  const world = await StateWorld.start("memory");
  world.onAlarm = () => Promise.reject(new Error("broken"));
  await setAlarm(world, 0);
  await world.pass(70_000);
  expect(await problems(world)).toContain("broken");
  await world.post(({ state }) => state.deleteAlarm());
  await world.pass(3_000);
  expect(await problems(world)).not.toContain("broken");
});

test("a run that hangs gives up its key's turn, and cannot write afterwards", async () => {
  const world = await StateWorld.start("memory");
  let runs = 0;
  world.onAlarm = async (context) => {
    if (++runs === 1) await world.pass(400_000);
    await increment(context);
  };
  await setAlarm(world, 0);
  await world.pass(450_000);
  expect([runs, await world.rows()]).toEqual([2, { count: "1" }]);
  expect(world.warnings[0]).toContain("has not ended in 300 s");
});

test("an alarm that awaits a write to its own key is told of the cycle", async () => {
  const world = await StateWorld.start("memory");
  world.onAlarm = async () => void (await world.post(increment));
  await setAlarm(world, 0);
  await world.pass(500);
  expect(world.warnings[0]).toContain("the calls form a cycle");
});

test("its write to another key takes effect once, although the alarm runs twice", async () => {
  const world = await StateWorld.start("memory");
  const path = world.pathOf(increment);
  let runs = 0;
  world.onAlarm = async () => {
    await world.routes.fetch("other", { method: "POST", path });
    if (++runs === 1) throw new Error("once");
  };
  await setAlarm(world, 0);
  await world.pass(3_000);
  expect([runs, await world.rows("other")]).toEqual([2, { count: "1" }]);
});

test("alarms wait while a range has too few copies, and all run afterwards", async () => {
  const world = await StateWorld.start("memory", "ab", { replicas: 2, minInSync: 2 });
  world.onAlarm = increment;
  const keys = Array.from({ length: 300 }, (_, n) => `k${n}`);
  await Promise.all(keys.map((key) => setAlarm(world, 5_000, key)));
  await world.kill("b");
  await world.pass(15_000);
  await world.serve("b");
  await world.pass(15_000);
  const rows = await Promise.all(keys.map((key) => world.rows(key)));
  expect(rows).toEqual(keys.map(() => ({ count: "1" })));
});

test("pending alarms cost an idle node no read, and a takeover hardly any", async () => {
  const world = await StateWorld.start("memory", "abc", { replicas: 3 });
  for (let n = 0; n < 1_000; n++) await setAlarm(world, HOUR_MS, `k${n}`);
  const spies = [...world.stores.values()].map((one) =>
    vi.spyOn(there(STATE_STORES.get(one)), "alarms"),
  );
  await world.pass(60_000);
  expect(spies.map(({ mock }) => mock.calls.length)).toEqual([0, 0, 0]);
  await world.grant(world.node("b"));
  await world.pass(1_000);
  const [a, b, c] = spies.map(({ mock }) => mock.calls.length);
  expect([a, c]).toEqual([0, 0]);
  expect(b).toBeOneOf([1, 2]);
});

test("during an import no alarm runs and no request is served", async () => {
  const world = await StateWorld.start("memory", "abc", { replicas: 3 });
  world.onAlarm = increment;
  await setAlarm(world, 10_000);
  const mark = (isImporting: boolean) =>
    world.cadastre.client.keyspaces.updateKeyspace({ keyspace: "kv", isImporting });
  await mark(true);
  await world.grant(world.node("b"));
  const runs = vi.spyOn(world, "onAlarm");
  await world.pass(20_000);
  await expect(world.post(increment, "k", { deadlineMs: 2_000 } as never)).rejects.toThrow(
    "keyspace kv is being imported",
  );
  expect(runs).not.toHaveBeenCalled();
  await mark(false);
  await world.pass(2_000);
  expect(await world.rows()).toEqual({ count: "1" });
});

test("runs that hang leave their places to others, and show once they have taken all", async () => {
  const world = await StateWorld.start("memory");
  const stuck = Promise.withResolvers<void>();
  world.onAlarm = (context) => (context.key === "sound" ? increment(context) : stuck.promise);
  for (let n = 0; n < 100; n++) await setAlarm(world, 0, `k${n}`);
  await setAlarm(world, 0, "sound");
  await world.pass(12_000);
  expect(await world.rows("sound")).toEqual({ count: "1" });
  expect(await problems(world)).not.toContain("alarmsFail");
  for (let n = 100; n < 300; n++) await setAlarm(world, 0, `k${n}`);
  await world.pass(45_000);
  expect(await problems(world)).toMatch(/256 .*hold up all other alarms"/);
  stuck.resolve();
  await world.pass(3_000);
  expect(await problems(world)).not.toContain("alarmsFail");
});

test("an alarm that kills each owner waits ever longer, and can be deleted meanwhile", async () => {
  const world = await StateWorld.start("memory");
  const runs: number[] = [];
  world.onAlarm = async () => {
    runs.push(world.clock.nowMs());
    await world.kill("a");
    await world.serve("a");
    await world.grant(world.node("a"));
  };
  await setAlarm(world, 1_000);
  await world.pass(150_000);
  const gaps = runs.slice(1).map((atMs, at) => Math.round((atMs - there(runs[at])) / 1_000));
  expect(gaps.slice(1)).toEqual([5, 20, 80]);
  await world.post(({ state }) => state.deleteAlarm());
  await world.pass(300_000);
  expect(runs).toHaveLength(5);
});
