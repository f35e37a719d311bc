// Prepared hand-overs of the SQLite example in which no process fails.
import { readdirSync } from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import { holdFor, until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { call } from "../sidecar-load/callers.ts";
import { acquiredBy, prepare, Site, startPair } from "./site.ts";

function sharedFilesOf({ shared }: Site, tenant: string): string[] {
  const files = readdirSync(path.join(shared, "0", tenant), { recursive: true, encoding: "utf8" });
  return files.map((file) => path.basename(file));
}

test("a drain and a SIGTERM each hand over every tenant prepared", async () => {
  const site = await Site.start("--partitions 8");
  const a = await site.startInstance();
  await site.keepWriting(8);
  const b = await site.startSuccessor();
  await site.run(`node drain ${a.id} --wait`);
  await until(() => acquiredBy(b).tenants >= 8 && a.localFiles().length === 0, WAIT_MS);
  expect(acquiredBy(b)).toEqual({ tenants: 8, prepared: 8 });

  const c = await site.startSuccessor();
  expect(await site.stop(b, "SIGTERM")).toBe(0);
  await until(() => acquiredBy(c).tenants >= 8, WAIT_MS);
  expect(acquiredBy(c)).toEqual({ tenants: 8, prepared: 8 });
  await site.moreWrites();
  expect(a.stderr() + b.stderr() + c.stderr()).toBe("");
  await site.expectEveryNoteOnce();
});

test("acquired finds a new tenant, a new snapshot and trimmed changes", async () => {
  const pair = await startPair();
  const { site, successor } = pair;
  await Promise.all([site.write("near", 95), site.write("far", 5)]);
  const hold = await prepare(pair);
  await Promise.all([site.write("near", 10), site.write("far", 200), site.write("late", 2)]);
  expect(sharedFilesOf(site, "near")).toContain("100.sqlite");
  expect(sharedFilesOf(site, "far")).not.toContain("6.json");
  // The copy that is a few changes behind must not be loaded again, and would wait here for ever.
  await successor.holdAt(/^acquired copyFile .*\/near\//);
  hold.resume();
  await until(() => acquiredBy(successor).tenants > 0, WAIT_MS);
  expect(acquiredBy(successor)).toEqual({ tenants: 6, prepared: 5 });
  await site.expectEveryNoteOnce();
});

test.each([
  { file: "snapshot", step: /^incoming copyFile .*\/busy\//, gone: "100.sqlite" },
  { file: "change", step: /^incoming readFile .*\/busy\/\d+\/103\.json/, gone: "103.json" },
])("incoming survives the trimming of the $file that it is about to read", async (row) => {
  const { drain, site, successor } = await startPair();
  await site.write("busy", 105);
  const hold = await successor.holdAt(row.step);
  await drain();
  await hold.reached();
  await site.write("busy", 200);
  expect(sharedFilesOf(site, "busy")).not.toContain(row.gone);
  hold.resume();
  await until(() => acquiredBy(successor).tenants > 0, WAIT_MS);
  expect(acquiredBy(successor)).toEqual({ tenants: 4, prepared: 4 });
  await site.expectEveryNoteOnce();
});

test("the prepared copies are deleted when the hand-over is called off", async () => {
  const pair = await startPair();
  const { owner, site, successor } = pair;
  const hold = await prepare(pair);
  expect(successor.localFiles()).toHaveLength(3);
  await site.run(`node undrain ${owner.id}`);
  await until(() => successor.localFiles().length === 0, WAIT_MS);
  hold.resume();
  await site.moreWrites();
  expect(acquiredBy(successor).tenants).toBe(0);
  await site.expectEveryNoteOnce();
});

test("the notes of a deleted keyspace are neither prepared nor served", async () => {
  const site = await Site.start("--partitions 1 --lease 4s");
  const a = await site.startInstance();
  await Promise.all([site.write("acme", 3), site.write("globex", 3)]);
  await site.run("keyspace delete notes --yes --force");
  await site.createKeyspace("--partitions 1");
  site.notes.clear();
  expect(await site.read("acme")).toEqual([]);
  await site.write("acme", 1);
  const b = await site.startSuccessor();
  await site.run(`node drain ${a.id} --wait`);
  await until(() => acquiredBy(b).tenants > 0, WAIT_MS);
  expect(acquiredBy(b)).toEqual({ tenants: 1, prepared: 1 });
  site.notes.set("globex", []);
  await site.expectEveryNoteOnce();
});

test("a bad name and a note with a NUL are refused, and other text is kept whole", async () => {
  const site = await Site.start("--partitions 1 --lease 4s");
  const a = await site.startInstance();
  for (const name of ["..%2Fup", "a.b", "Acme", "a".repeat(65)]) {
    expect((await site.post(a, name, "note")).outcome, name).toMatch(/^400/);
  }
  const url = `${a.origin}/tenants/acme/notes`;
  expect((await call(url, { method: "POST" }, "before\0after")).outcome).toBe("400");
  expect(readdirSync(site.shared)).toEqual([]);
  const notes = ["", "'); DROP TABLE notes; --", "żółw 🐢"];
  for (const note of notes) {
    const answer = await call(url, { method: "POST" }, note);
    expect(answer.outcome).toBe("201");
  }
  site.notes.set("acme", notes);
  await site.expectEveryNoteOnce();
});

// Express skips the body of a request whose connection has just ended, and still calls the route.
test("attempts whose callers leave as the range opens do not spoil their repeats", async () => {
  const site = await Site.start("--partitions 1");
  const owner = await site.startInstance();
  const successor = await site.startSuccessor();
  await site.write("acme", 4);
  const hold = await successor.holdAt(/^acquired ends/);
  await site.run(`node drain ${owner.id}`);
  await hold.reached();
  const notes = Array.from({ length: 200 }, (_, at) => `note-${at}`);
  const attempts = notes.map((note, at) => site.post(successor, "crowd", note, 250 + at));
  await holdFor(330);
  hold.resume();
  await Promise.all(attempts);
  for (const note of notes) {
    await until(async () => (await site.post(successor, "crowd", note)).outcome === "201", WAIT_MS);
  }
  const stored = (await site.read("crowd")) as string[];
  expect(new Set(stored)).toEqual(new Set(notes));
  expect(stored).toHaveLength(notes.length);
});
