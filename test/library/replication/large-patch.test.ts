// Copies that have missed more than one batch or the owner's log holds.
import { expect, onTestFinished, test } from "vitest";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import type { Change } from "../../../src/index.ts";
import { MOVER_LIMITS } from "../../../src/library/replication/limits.ts";
import type { Delivery } from "../../../src/testing/index.ts";
import { MoverWorld, SILENCE, textOf } from "./world.ts";

const THREE = { replicas: 3, minInSync: 2 };
const MIB = 2 ** 20;
const BURST = Array.from({ length: 12 }, (_, at) => `burst${at}`);
const VALUE = "x".repeat(1_000);

/** Node "a" has written a burst that overran its log, and that has reached no other node yet. */
async function afterBurst(): Promise<MoverWorld> {
  const before = { ...MOVER_LIMITS };
  Object.assign(MOVER_LIMITS, { pageBytes: 700, patchBytes: 2_500 });
  onTestFinished(() => void Object.assign(MOVER_LIMITS, before));
  const world = await MoverWorld.start("abc", THREE, 4_000);
  await world.append("old", "1");
  world.fault = ({ from }) => (from === "a" ? Promise.reject(new Error("cut")) : undefined);
  for (const key of BURST) {
    world.append(key, VALUE, { deadlineMs: 1 }).catch(() => {});
    await world.until(() => key in world.contents("a"));
  }
  world.sent.length = 0;
  return world;
}

function isPiece({ request }: Delivery): boolean {
  return request.kind === "batch" && !request.isComplete;
}

function stagedOn(world: MoverWorld, id: string): number {
  return [...world.store(id).entries("#patches")].length;
}

/** Calls `before` ahead of each write that rolls a piece forward. It may wait or throw. */
function onRoll(world: MoverWorld, id: string, before: (count: number) => unknown): void {
  const store = world.store(id);
  const apply = store.apply.bind(store);
  let count = 0;
  store.apply = async (changes: readonly Change[]) => {
    const namespaces = changes.map(({ namespace }) => namespace);
    if (namespaces.includes("kv") && namespaces.includes("#patches")) await before(++count);
    return apply(changes);
  };
}

async function untilEqual(world: MoverWorld, ids: string): Promise<void> {
  await world.until(() =>
    Array.from(ids).every((id) => Object.keys(world.contents(id)).length === BURST.length + 1),
  );
  await world.append("old", "2");
  for (const id of ids) expect(world.contents(id)).toEqual(world.contents("a"));
  await world.until(() => Array.from(ids).every((id) => stagedOn(world, id) === 0));
}

test("members stay complete during a large patch, and drop it when its owner is lost", async () => {
  const world = await afterBurst();
  world.fault = (one) => (isPiece(one) && stagedOn(world, one.to) > 5 ? SILENCE : undefined);
  await world.until(() => stagedOn(world, "b") > 5 && stagedOn(world, "c") > 5);
  for (const id of "bc") expect(world.contents(id)).toEqual({ old: "1" });
  await world.kill("a");
  world.fault = () => undefined;
  expect(await world.append("old", "2")).toBe("12");
  await world.until(() => stagedOn(world, "b") + stagedOn(world, "c") === 0);
  for (const id of "bc") expect(world.contents(id)).toEqual({ old: "12" });
});

test("a large patch survives the loss of every piece's first reply", async () => {
  const world = await afterBurst();
  const seen = new Set<string>();
  world.fault = (one) => {
    const name = `${one.to} ${one.frame.crc32c}`;
    if (!isPiece(one) || seen.has(name)) return undefined;
    seen.add(name);
    return one.deliver().then(() => Promise.reject(new Error("reset")));
  };
  await untilEqual(world, "bc");
  expect(seen.size).toBeGreaterThan(10);
});

test("a takeover waits until a committed patch is rolled forward", async () => {
  const world = await afterBurst();
  const gate = { isOpen: false, waiting: 0 };
  for (const id of "bc") {
    onRoll(world, id, async (count) => {
      if (count !== 3) return;
      gate.waiting++;
      await world.until(() => gate.isOpen);
    });
  }
  world.fault = () => undefined;
  await world.until(() => gate.waiting === 2);
  await world.kill("a");
  await world.until(async () => ["b", "c"].includes((await world.rangeOf()).owner?.nodeId ?? ""));
  const reads = Promise.all(BURST.map(async (key) => (await world.read(key)).value));
  await world.pass(300);
  gate.isOpen = true;
  expect(await reads).toEqual(BURST.map(() => VALUE));
});

test.each([1, 2, 12])("a restart finishes a patch that broke off at piece %i", async (piece) => {
  const world = await afterBurst();
  const images = new Map<string, ReturnType<MoverWorld["imageOf"]>>();
  for (const id of "bc") {
    onRoll(world, id, (count) => count === piece && images.set(id, world.imageOf(id)));
  }
  // No write is acknowledged meanwhile, so the images lack none.
  world.fault = () => undefined;
  await world.until(() => images.size === 2);
  for (const id of "abc") await world.kill(id);
  for (const [id, image] of images) {
    await world.startFrom(id, image);
    expect(world.contents(id)).toEqual(world.contents("a"));
    expect(stagedOn(world, id)).toBe(0);
  }
  expect(await world.append("old", "2")).toBe("12");
});

test("a restart drops a patch that was not committed", async () => {
  const world = await afterBurst();
  world.fault = (one) => (isPiece(one) && stagedOn(world, one.to) > 5 ? SILENCE : undefined);
  await world.until(() => stagedOn(world, "b") > 5);
  for (const id of "ab") await world.kill(id);
  expect(stagedOn(world, "b")).toBeGreaterThan(5);
  await world.start("b");
  expect([stagedOn(world, "b"), world.contents("b")]).toEqual([0, { old: "1" }]);
});

test.each([
  ["for a moment", 2],
  ["for good", Infinity],
])("a copy becomes equal although its store fails %s under a patch", async (_, failures) => {
  const world = await afterBurst();
  let failed = 0;
  onRoll(world, "b", (count) => {
    if (count > 2 && failed++ < failures) throw new Error("no space");
  });
  world.fault = () => undefined;
  await untilEqual(world, "bc");
  expect(failed).toBeGreaterThanOrEqual(2);
});

test("a patch with a lost piece is never taken for a complete copy", async () => {
  const world = await afterBurst();
  let image: ReturnType<MoverWorld["imageOf"]> | undefined;
  onRoll(world, "b", (count) => count === 2 && (image = world.imageOf("b")));
  world.fault = () => undefined;
  await world.until(() => image !== undefined);
  await world.kill("b");
  const damaged = image ?? world.imageOf("b");
  const entries = [...damaged.entries("#patches")].slice(-1);
  const lost = entries.map(({ key }) => ({ key, value: undefined }));
  await damaged.apply([{ namespace: "#patches", entries: lost }]);
  await world.startFrom("b", damaged);
  await untilEqual(world, "bc");
});

test("a patch that has to start over leaves out what was staged before", async () => {
  const world = await afterBurst();
  let isDone = false;
  world.fault = (one) => {
    if (isDone || !isPiece(one) || stagedOn(world, one.to) < 5) return undefined;
    isDone = true;
    // The log loses these writes before anybody has read them.
    for (const key of BURST) {
      const entries = [{ key: utf8ToBytes(key), value: undefined }];
      world.store("a").write({ namespace: "kv", entries });
    }
    return undefined;
  };
  await world.until(() => isDone);
  await world.append("old", "2");
  await world.inSync(3);
  for (const id of "abc") expect(world.contents(id)).toEqual({ old: "12" });
});

test.each(["replica", "owner"])(
  "a former %s is sent the one key that it missed, although another range overran the log",
  async (role) => {
    const world = await MoverWorld.start("abc", THREE, 4_000);
    await world.fill(20);
    await world.split("m");
    await world.inSync(3);
    const away = role === "owner" ? "a" : "c";
    await world.kill(away);
    await world.append("big0", "!");
    const { nodeId } = await world.read("big0");
    if ((await world.read("warm")).nodeId !== nodeId) await world.move(nodeId, "warm");
    for (let at = 0; at < 10; at++) await world.append(`warm${at}`, VALUE);
    const read = new Set<string>();
    for (const store of world.stores.values()) {
      const snapshot = store.snapshot.bind(store);
      store.snapshot = async (range, maxBytes) => {
        const page = await snapshot(range, maxBytes);
        if (range.namespace === "kv") for (const { key } of page.entries) read.add(textOf(key));
        return page;
      };
    }
    await world.start(away);
    await world.inSync(3);
    expect(world.contents(away)).toEqual(world.contents(nodeId));
    expect([...read].filter((key) => key.startsWith("big"))).toEqual(["big0"]);
  },
);

test("values of 8 MiB are replicated and patched through a log that is smaller", async () => {
  const world = await MoverWorld.start("abc", THREE, MIB);
  const value = new Uint8Array(8 * MIB - 100).fill(7);
  const keys = Array.from({ length: 6 }, (_, at) => utf8ToBytes(`huge${at}`));
  let [largest, pieces] = [0, 0];
  let isCut = false;
  world.fault = (one) => {
    world.sent.length = 0;
    if (isCut && one.to === "c") return Promise.reject(new Error("cut"));
    largest = Math.max(largest, one.frame.payload.length);
    pieces += Number(isPiece(one));
    return undefined;
  };
  isCut = true;
  for (const key of keys) {
    world.store("a").write({ namespace: "kv", entries: [{ key, value }] });
    world.read("small", { deadlineMs: 1 }).catch(() => {});
    await world.until(() => world.store("b").get("kv", key) !== undefined);
  }
  isCut = false;
  await world.until(() => keys.every((key) => world.store("c").get("kv", key) !== undefined));
  for (const key of keys) {
    expect(Buffer.compare(world.store("c").get("kv", key) ?? Buffer.of(), value)).toBe(0);
  }
  expect(pieces).toBeGreaterThan(0);
  expect(largest).toBeLessThan(33 * MIB);
  await world.until(() => stagedOn(world, "c") === 0);
}, 60_000);
