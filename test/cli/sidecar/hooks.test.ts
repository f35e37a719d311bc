// What a service hears from its sidecar, through failures of the service and changes of ranges.

import { expect, onTestFinished, test } from "vitest";
import type {
  OwnedRange,
  ParticipantEntry,
  Reshaped,
} from "../../../src/library/fence/participant.ts";
import { FinalFlushError } from "../../../src/library/node/ranges/failed-flushes.ts";
import { VirtualClock } from "../../../src/testing/index.ts";
import { Hooks, type HooksOptions } from "../../../src/cli/sidecar/hooks.ts";
import { SpanQueue } from "../../../src/cli/sidecar/span-queue.ts";
import { there } from "../../kit/there.ts";
import { eventually, Service } from "./support.ts";

function range(rangeId: string, start: number, end: number): OwnedRange {
  const span = { startKey: Uint8Array.of(start), endKey: Uint8Array.of(end) };
  return { rangeId, span, epoch: 7, epochFloor: 0 } as OwnedRange;
}

const [WHOLE, LEFT, RIGHT] = [range("l", 1, 3), range("l", 1, 2), range("r", 2, 3)];

async function setUp(hookTimeoutMs = 60_000, more: Partial<HooksOptions> = {}) {
  const service = await Service.start();
  const warnings: string[] = [];
  const entries = new Map<OwnedRange, ParticipantEntry>();
  const entryOf = (range: OwnedRange): ParticipantEntry => {
    const entry = entries.get(range) ?? { range, replication: undefined, application: undefined };
    entries.set(range, entry);
    return entry;
  };
  const all = () => [...entries.values()];
  const table = { all, get: (id: string) => all().findLast(({ range }) => range.rangeId === id) };
  const real = new Hooks(
    {
      drainMs: 10_000,
      id: "a",
      keyspace: "t",
      upstream: service,
      hooksPath: "/hooks",
      hookTimeoutMs,
      health: { onAnswer: () => {}, onError: () => {} },
      isPastFlush: () => false,
      warn: (error) => void warnings.push(String(error)),
      ...more,
    },
    table,
  );
  const hooks = {
    onService: real.onService.bind(real),
    isUnheard: real.isUnheard.bind(real),
    acquired: (range: OwnedRange) => real.acquired(range, entryOf(range)),
    releasing: (range: OwnedRange) => real.releasing(range, entryOf(range)),
    lost: (range: OwnedRange) => real.lost(range, entryOf(range)),
    reshaped: ({ after, before }: Reshaped<OwnedRange>) =>
      real.reshaped({ before, after }, { before: before.map(entryOf), after: after.map(entryOf) }),
  };
  hooks.onService("ready");
  onTestFinished(() => hooks.onService("gone"));
  return { hooks, service, warnings, unflushed: real.unflushed };
}

test("a service hears reset first, and then each event with its range", async () => {
  const { hooks, service } = await setUp();
  const owned = { ...WHOLE, fenceToken: { clusterId: "c" } } as OwnedRange;
  for (const event of [hooks.acquired, hooks.releasing, hooks.lost]) await event(owned);
  const common = { node: "a", keyspace: "t", epochFloor: "0" };
  const facts = { ...common, range: "l", span: "01-03", epoch: "7", cluster: "c" };
  expect(service.hooks).toEqual([
    { ...common, event: "reset", range: "", span: "-", epoch: "0" },
    ...["acquired", "releasing", "lost"].map((event) => ({ ...facts, event })),
  ]);
});

test("a service that fails an unknown event still acquires, but a failed flush throws", async () => {
  const { hooks, service, warnings } = await setUp();
  service.handle = (what, response) => (response.statusCode = what === "acquired" ? 200 : 500);
  await hooks.acquired(WHOLE);
  expect(service.heard).toEqual(["reset", "reset", "reset", "acquired"]);
  expect(warnings).toEqual([expect.stringContaining("the reset hook at /hooks failed")]);
  await expect(hooks.releasing(WHOLE)).rejects.toThrow("answered 500");
});

test("a hook has a time limit", async () => {
  const { hooks, service } = await setUp(50);
  service.freeze("acquired");
  await expect(hooks.acquired(WHOLE)).rejects.toThrow("no answer within 50 ms");
});

test("a frozen service delays no hand-over, and hears of its loss afterwards", async () => {
  const { hooks, service } = await setUp();
  await hooks.acquired(WHOLE);
  const thaw = service.freeze();
  const releasing = hooks.releasing(WHOLE);
  await eventually(() => expect(service.heard).toContain("releasing"));
  hooks.onService("silent");
  await expect(releasing).rejects.toThrow(FinalFlushError);
  await hooks.lost(WHOLE);
  await expect(hooks.acquired(WHOLE)).rejects.toThrow("does not answer");
  thaw();
  hooks.onService("ready");
  await hooks.acquired(WHOLE);
  expect(service.heard).toEqual(["reset", "acquired", "releasing", "lost", "acquired"]);
});

test("a service that only fails its health check may still flush", async () => {
  const { hooks, service } = await setUp();
  await hooks.acquired(WHOLE);
  hooks.onService("unready");
  await hooks.releasing(WHOLE);
  expect(service.heard.at(-1)).toBe("releasing");
});

test("so may one that was frozen before it failed the check", async () => {
  const { hooks, service } = await setUp();
  await hooks.acquired(WHOLE);
  hooks.onService("silent");
  hooks.onService("unready");
  await hooks.releasing(WHOLE);
  expect(service.heard.at(-1)).toBe("releasing");
});

test("a frozen service has not flushed, and a dead one has nothing to flush", async () => {
  const { hooks } = await setUp();
  await Promise.all([LEFT, RIGHT].map(hooks.acquired));
  await hooks.releasing(LEFT);
  hooks.onService("silent");
  await expect(hooks.releasing(RIGHT)).rejects.toThrow("does not answer its releasing hook");
  hooks.onService("gone");
  await hooks.releasing(RIGHT);
});

test("an overdue flush is awaited while its range is owned, and holds up no other hook", async () => {
  const clock = new VirtualClock();
  const { hooks, service } = await setUp(1_000, { timers: clock, hookConcurrency: 1 });
  const lease = new AbortController();
  const owned = { ...LEFT, signal: lease.signal };
  await hooks.acquired(owned);
  service.freeze("releasing");
  let error: unknown;
  const releasing = hooks.releasing(owned).catch((thrown: unknown) => (error = thrown));
  await eventually(() => expect(service.heard).toContain("releasing"));
  await clock.advance(10_000);
  await hooks.acquired(RIGHT);
  expect(error).toBeUndefined();
  lease.abort();
  expect(String(await releasing)).toContain("no answer within 1000 ms");
});

test("a flush that is still queued when its range is lost is never sent", async () => {
  const { hooks, service } = await setUp();
  await hooks.acquired(WHOLE);
  const split = hooks.reshaped({ before: [WHOLE], after: [LEFT, RIGHT] });
  await Promise.all([split, hooks.releasing(LEFT), hooks.lost(LEFT)]);
  expect(service.heard.slice(2)).toEqual(["reshaped", "lost"]);
});

test("a restarted service hears only what is owned now, as it is split now", async () => {
  const { hooks, service } = await setUp();
  await hooks.acquired(WHOLE);
  hooks.onService("gone");
  await hooks.reshaped({ before: [WHOLE], after: [LEFT, RIGHT] });
  await hooks.releasing(LEFT);
  await hooks.lost(LEFT);
  hooks.onService("ready");
  expect(hooks.isUnheard("r")).toBe(true);
  await eventually(() => expect(hooks.isUnheard("r")).toBe(false));
  expect(service.hooks.slice(2)).toMatchObject([{ event: "reset" }, { span: "02-03" }]);
});

test("a merge names the ranges before and after, and the merged range is flushed", async () => {
  const { hooks, service } = await setUp();
  await Promise.all([LEFT, RIGHT].map(hooks.acquired));
  await hooks.reshaped({ before: [LEFT, RIGHT], after: [WHOLE] });
  await hooks.releasing(WHOLE);
  expect(service.hooks.slice(3)).toMatchObject([
    { span: "01-03", before: [{ range: "l" }, { range: "r" }], after: [{ span: "01-03" }] },
    { event: "releasing", span: "01-03" },
  ]);
});

test.each([
  ["different keys run four", 1, 4],
  ["the same keys run one", 0, 1],
])("hooks for %s at a time", async (_what, step, expected) => {
  const queue = new SpanQueue();
  let [running, most] = [0, 0];
  const work = async (): Promise<void> => {
    most = Math.max(most, ++running);
    await Promise.resolve();
    running--;
  };
  const ranges = Array.from({ length: 9 }, (_, at) => range("", at * step, at * step + 1));
  await Promise.all(ranges.map(({ span }) => queue.run(span, work)));
  expect(most).toBe(expected);
});

test("a stuck hook delays only the hooks that must follow it", () => {
  const queue = new SpanQueue();
  const started: string[] = [];
  for (const { rangeId, span } of [LEFT, WHOLE, RIGHT, range("other", 3, 4)]) {
    void queue.run(span, () => new Promise(() => void started.push(rangeId)));
  }
  expect(started).toEqual(["l", "other"]);
});

test("a flush does not wait for other ranges to load", async () => {
  const { hooks, service } = await setUp();
  await hooks.acquired(WHOLE);
  const thaw = service.freeze("acquired");
  const loads = Array.from({ length: 99 }, (_, at) =>
    hooks.acquired(range(`${at}`, at + 3, at + 4)),
  );
  await hooks.releasing(WHOLE);
  expect(service.heard).toContain("releasing");
  thaw();
  await Promise.all(loads);
});

test("urgent hooks go first, but never before an earlier one for their keys", async () => {
  const [queue, started] = [new SpanQueue(1), [] as string[]];
  const run = (name: string, at: number, isUrgent = false) =>
    queue.run(range("", at, at + 1).span, async () => void started.push(name), isUrgent);
  await Promise.all([
    run("a", 1),
    run("b", 2),
    run("B", 2, true),
    run("C", 3, true),
    run("D", 4, true),
    run("d", 4),
  ]);
  expect(started.join("")).toBe("aCDbBd");
});

test.each([
  ["stop flush lost", ""],
  ["lost stop", ""],
  ["gone ready stop flush lost", ""],
  ["gone lost lateStop", ""],
  ["stop flush gone lost", ""],
  ["stop lost", "l"],
  ["stop", "l"],
  ["gone lost stop", "l"],
  ["stop gone flush lost", "l"],
  ["stop gone ready flush lost", "l"],
  ["stop silent flush lost", "l"],
  ["stop fail flush lost", "l"],
  ["split stop flush lost", "r"],
])("after %s, a stop has lost the flushes of [%s]", async (steps, lostIds) => {
  const { hooks, service, unflushed } = await setUp();
  let owned = WHOLE;
  await hooks.acquired(owned);
  const actions: Record<string, () => unknown> = {
    stop: () => unflushed.beginStop(60_000),
    lateStop: () => unflushed.beginStop(-1),
    flush: () => hooks.releasing(owned).catch(() => {}),
    lost: () => hooks.lost(owned),
    gone: () => hooks.onService("gone"),
    silent: () => hooks.onService("silent"),
    ready: () => {
      hooks.onService("ready");
      return eventually(() => expect(hooks.isUnheard("l")).toBe(false));
    },
    fail: () => (service.handle = (_, response) => (response.statusCode = 500)),
    split: () => hooks.reshaped({ before: [WHOLE], after: [(owned = LEFT), RIGHT] }),
  };
  for (const step of steps.split(" ")) await there(actions[step])();
  hooks.onService("gone");
  expect(unflushed.lost.map(({ rangeId }) => rangeId).join()).toBe(lostIds);
});
