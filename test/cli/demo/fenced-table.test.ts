import path from "node:path";
import { Level } from "level";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import type { Epoch } from "../../../src/common/base/brands.ts";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { FencedTable } from "../../../src/cli/demo/fenced-table.ts";
import type { Write } from "../../../src/cli/demo/store.ts";
import type { FenceToken } from "../../../src/library/fence/index.ts";
import { span } from "../../library/client/support.ts";
import { testFolder } from "../../kit/folders.ts";

let folder: string;
let table: FencedTable;

beforeEach(async () => {
  folder = testFolder();
  table = await FencedTable.open(path.join(folder, "values"));
});

afterEach(() => table.close());

async function restart(): Promise<void> {
  await table.close();
  table = await FencedTable.open(path.join(folder, "values"));
}

function token(epoch: number, start = "a", end = "z"): FenceToken {
  return { keyspace: "k", span: span(start, end), epoch: epoch as Epoch };
}

function write(key: string, value: string, sequence = 1, clientId = "c1"): Write {
  return { operation: { clientId, sequence }, key: utf8ToBytes(key), value: utf8ToBytes(value) };
}

async function valueOf(key: string, epoch: number): Promise<string | undefined> {
  const found = await table.get(token(epoch), utf8ToBytes(key));
  if (!found.ok) throw new Error(found.error.message);
  return found.value && Buffer.from(found.value).toString();
}

const STALE = {
  ok: false,
  error: { reason: "STALE_EPOCH", message: "stale epoch 10, current is 11" },
};

test("a write under a later epoch shuts earlier owners out, also after a restart (law 17)", async () => {
  expect(await table.put(token(10), write("k", "red"))).toEqual({
    ok: true,
    value: { epoch: 10, replayed: false },
  });
  await table.put(token(11), write("k", "green", 2));
  expect(await table.put(token(10), write("k", "blue", 3))).toMatchObject(STALE);
  await restart();
  expect(await table.put(token(10), write("k", "blue", 3))).toMatchObject(STALE);
  expect(await table.get(token(10), utf8ToBytes("k"))).toMatchObject(STALE);
  expect(await valueOf("k", 11)).toBe("green");
});

test("reading is a use: what a later owner has read, no earlier one changes", async () => {
  await table.put(token(10), write("k", "red"));
  expect(await valueOf("k", 11)).toBe("red");
  await restart();
  expect(await table.put(token(10), write("k", "blue", 2))).toMatchObject(STALE);
});

test("an epoch fences its own keys: the other side of a split goes on", async () => {
  await table.put(token(10), write("k", "red"));
  await table.put(token(11, "a", "m"), write("b", "green", 2));
  expect(await table.put(token(10), write("k", "blue", 3))).toMatchObject(STALE);
  expect(await table.put(token(10, "m", "z"), write("x", "blue", 4))).toMatchObject({ ok: true });
});

test("a repeated write is answered and not run again, also by a later owner after a restart", async () => {
  await table.put(token(10), write("k", "red"));
  await table.put(token(10), write("k", "green", 1, "c2"));
  await restart();
  expect(await table.put(token(11), write("k", "red"))).toEqual({
    ok: true,
    value: { epoch: 10, replayed: true },
  });
  expect(await valueOf("k", 11)).toBe("green");
});

test("a late copy of a write that its client has left behind is never run", async () => {
  await table.put(token(10), write("k", "red", 2));
  const late = await table.put(token(10), write("k", "blue", 1));
  expect(late).toMatchObject({ ok: false, error: { reason: "EXPIRED_ID" } });
  expect(await valueOf("k", 10)).toBe("red");
});

test("of writes that race with a take-over, those that were accepted are seen by the new owner", async () => {
  const writes = Array.from({ length: 20 }, (_, at) =>
    table.put(token(10), write("k", String(at + 1), at + 1)),
  );
  const seen = await valueOf("k", 11);
  const accepted = (await Promise.all(writes)).filter(({ ok }) => ok).length;
  expect(seen).toBe(String(accepted));
});

test("behind a write that the disk has rejected none is acknowledged", async () => {
  const probe = new Level(path.join(folder, "probe"));
  await probe.open();
  const batches = Object.getPrototypeOf(probe.batch()) as { write(): Promise<void> };
  await probe.close();
  const reason = new Error("no space");
  const failing = vi.spyOn(batches, "write").mockRejectedValueOnce(reason);
  onTestFinished(() => failing.mockRestore());
  await expect(table.put(token(10), write("k", "red"))).rejects.toBe(reason);
  await expect(table.put(token(10), write("k", "green", 2))).rejects.toBe(reason);
  await expect(table.remember([token(11)])).rejects.toBe(reason);
  await restart();
  expect(await table.put(token(10), write("k", "blue", 3))).toMatchObject({ ok: true });
});

test("a keyspace with the name of a deleted one sees none of its values", async () => {
  await table.put(token(10), write("b", "old"));
  const reborn = { ...token(30), epochFloor: 20 as Epoch };
  expect(await table.get(reborn, utf8ToBytes("b"))).toEqual({ ok: true, value: undefined });
  await table.put(reborn, write("b", "new", 2));
  await restart();
  const later = { ...reborn, epoch: 31 as Epoch };
  expect(await table.get(later, utf8ToBytes("b"))).toEqual({ ok: true, value: Buffer.from("new") });
});
