// The id of a generation, by which a node tells two restores with the same number apart.
import { expect, test } from "vitest";
import { generationIdOf } from "../../../../src/directory/machine/root/lineage.ts";
import { there } from "../../../kit/there.ts";
import { Site, type SiteOptions, UNSERVED } from "./site.ts";

const USED = /knows generation 1 from another restore.*--generation 2 or higher/;

async function restoredOnce(options: SiteOptions = {}) {
  const site = await Site.filled("a", options);
  const backup = await site.backup();
  await site.restore(backup);
  await site.untilRead("first");
  return { site, backup };
}

function idInToken(site: Site): string | undefined {
  return site.node("a")?.ranges()[0]?.fenceToken.generationId;
}

test("a second restore into a generation is refused, and its remedy works", async () => {
  const { backup, site } = await restoredOnce();
  const first = there(idInToken(site));
  expect(first).toBe(generationIdOf(site.cluster.root));
  await site.writeAll("second");
  await site.kill();
  await site.restore(backup);
  site.start("a");
  await site.pass(20_000);
  expect(new Set(await site.readAll())).toEqual(new Set([UNSERVED]));
  expect(site.said).toContainEqual(expect.stringMatching(USED));
  expect((await site.cli("backup status")).stdout).toMatch(USED);
  expect((await site.verdict()).kinds).toContain("restoreWaits generation");
  await site.restore(backup, { generation: 2 });
  await site.untilRead("second");
  expect(there(idInToken(site))).not.toBe(first);
});

test("a node that was granted nothing in the first restore refuses the second", async () => {
  const site = await Site.filled("ab");
  const backup = await site.backup();
  await site.kill("b");
  await site.restore(backup);
  await site.pass(20_000);
  expect(site.served("a")).toBe(0);
  await site.restore(backup);
  site.start("b");
  await site.pass(20_000);
  expect((await site.cli("backup status")).stdout).toMatch(USED);
});

test("restarts of the servers and the node keep the id, and raise no alarm", async () => {
  const { site } = await restoredOnce({ count: 3 });
  const id = there(idInToken(site));
  await site.kill();
  site.cluster.restartAll();
  site.start("a");
  await site.untilRead("first");
  await site.untilHealthy();
  expect(idInToken(site)).toBe(id);
  await site.restore(await site.backup(), { generation: 2 });
  await site.untilRead("first");
  expect(there(idInToken(site))).not.toBe(id);
});
