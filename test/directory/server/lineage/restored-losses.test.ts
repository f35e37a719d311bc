// A restore that accepts a loss still looks for the newest copy, and says which one it took.
import { expect, test } from "vitest";
import { NOT_FOUND, Site } from "./site.ts";

/** Node a has missed the second write, and the backup lists its copies as in sync. */
async function withStaleCopy(): Promise<{ site: Site; backup: Uint8Array }> {
  const site = await Site.filled("ab", { keyspace: { replicas: 2, minInSync: 1 } });
  const backup = await site.backup();
  await site.kill("a");
  await site.writeAll("second");
  await site.kill();
  return { site, backup };
}

test("a restore that accepts a loss hears the nodes that start together", async () => {
  const { backup, site } = await withStaleCopy();
  await site.restore(backup, { acceptDataLoss: true });
  await site.pass(60_000);
  site.start("a");
  await site.pass(5_000);
  site.start("b");
  await site.untilRead("second");
  expect((await site.cli("backup status")).stdout).not.toContain("Accepted");
});

test("so does a resume that is typed as the nodes start", async () => {
  const { backup, site } = await withStaleCopy();
  await site.restore(backup);
  site.start("a");
  site.cluster.clock.after(5_000, () => site.start("b"));
  await site.cli("backup resume --accept-data-loss");
  await site.untilRead("second");
});

test.each(["restore", "resume"])("%s names the copy that it has taken", async (way) => {
  const { backup, site } = await withStaleCopy();
  await site.restore(backup, { acceptDataLoss: way === "restore" });
  site.start("a");
  await site.pass(20_000);
  const line = way === "restore" ? "backup status" : "backup resume --accept-data-loss";
  expect((await site.cli(line)).stdout).toMatch(
    /kv: \d spans went to the copy of a, which is from epoch \d+; it may lack the last writes/,
  );
  await site.until(async () => (await site.readAll()).every((value) => value === "first"));
});

test("the end of a rebuild names the keys that start empty", async () => {
  const site = await Site.filled("ab");
  await site.kill();
  await site.rebuild(["a"]);
  site.start("a");
  await site.pass(20_000);
  const { stdout } = await site.cli("backup resume --accept-data-loss");
  expect(stdout).toMatch(/kv: \d spans? started empty/);
  await site.until(async () => (await site.readAll()).includes(NOT_FOUND));
});
