// The nodes tell a restored cluster whether an import is unfinished.
import { beforeAll, expect, test } from "vitest";
import { exportData } from "../../../../src/cli/archive/export.ts";
import { importData } from "../../../../src/cli/archive/import.ts";
import type { ArchiveContext } from "../../../../src/cli/archive/ports.ts";
import { spanToText } from "../../../../src/common/keys/span-text.ts";
import { MemoryFolder } from "../../../cli/archive/support.ts";
import { there } from "../../../kit/there.ts";
import { KEYS, NOT_FOUND, Site, type SiteOptions, UNSERVED } from "./site.ts";

const folder = new MemoryFolder();

function withArchive<T>(
  site: Site,
  work: (context: ArchiveContext) => Promise<T>,
  stopped = new AbortController().signal,
): Promise<T> {
  const { clock } = site.cluster;
  return site.call(async (client) => {
    const { keyspaces } = await client.keyspaces.listKeyspaces({});
    const endpoint = await site.transfers.open("cli:0", async (frame) => frame);
    const ports = { client, folder, stopped, clock, timers: clock, endpoint };
    const texts = { spanText: spanToText, onProgress: () => {}, onRetry: () => {} };
    return work({ ...ports, ...texts, keyspace: there(keyspaces[0]) });
  });
}

function importAll(site: Site, stopped?: AbortSignal): Promise<unknown> {
  const terms = { id: "x", onWriting: () => {} };
  return withArchive(site, (context) => importData(context, terms), stopped);
}

/** Only the first batch arrives. */
async function importPart(site: Site): Promise<void> {
  const interrupt = new AbortController();
  let batchCount = 0;
  site.transfers.intercept = ({ deliver, request }) => {
    if (request.kind !== "importBatch") return deliver();
    if (++batchCount > 1) return Promise.reject(new Error("the batch is lost"));
    return deliver().finally(() => interrupt.abort());
  };
  await expect(importAll(site, interrupt.signal)).rejects.toThrow("interrupted");
  site.transfers.intercept = ({ deliver }) => deliver();
}

async function start(site: Site, ids: string): Promise<Site> {
  for (const id of ids) site.start(id);
  await site.untilRead(NOT_FOUND);
  await site.untilHealthy();
  return site;
}

async function expectUnfinished(site: Site): Promise<void> {
  await site.until(async () => site.served("a") + site.served("b") === 8);
  expect(await site.readAll()).toEqual(KEYS.map(() => UNSERVED));
  expect((await site.verdict()).kinds).toContain("importUnfinished kv");
}

beforeAll(async () => {
  const terms = { id: "x", startedAt: new Date(0) };
  await withArchive(await Site.filled("a"), (context) => exportData(context, terms));
});

test.each(["a backup with the keyspace", "a backup without it", "a rebuild"])(
  "after %s, nothing of an unfinished import is served until it is repeated",
  async (way) => {
    const site = new Site();
    await site.untilHealthy();
    const earliest = await site.backup();
    await start(site, "a");
    const backup = way === "a backup without it" ? earliest : await site.backup();
    await importPart(site);
    // The second round shows that the first has not cost the node its mark.
    for (const generation of [1, 2]) {
      await site.kill();
      if (way === "a rebuild") await site.rebuild(["a"], { generation });
      else await site.restore(backup, { generation, waitForNodes: ["a"] });
      // The node reports before the keyspace is created again.
      site.start("a", {}, { ensures: false });
      await site.pass(10_000);
      await site.restart("a");
      await site.pass(10_000);
      await site.cli("backup resume --accept-data-loss");
      await expectUnfinished(site);
    }
    await importAll(site);
    await site.untilRead("first");
  },
);

const COPIED: SiteOptions = { keyspace: { replicas: 2, minInSync: 1 } };

test("a replica knows of the import too, if the owner is lost", async () => {
  const site = await start(new Site(COPIED), "ab");
  await site.cli("node drain b");
  await site.until(async () => site.served("a") === 8);
  const backup = await site.backup();
  await importPart(site);
  await site.pass(2_000);
  await site.kill();
  await site.restore(backup);
  await site.cli("node remove a --accept-data-loss --yes");
  site.start("b");
  await site.until(async () => (await site.verdict()).kinds.includes("importUnfinished kv"));
});

test.each(["ab", "ba"])("the end of an import outranks an older mark (order %s)", async (ids) => {
  const site = await start(new Site(COPIED), "ab");
  const backup = await site.backup();
  await importPart(site);
  await site.pass(2_000);
  await site.kill("b");
  await site.until(async () => site.served("a") === 8);
  await importAll(site);
  await site.pass(2_000);
  await site.kill();
  await site.restore(backup);
  for (const id of ids) {
    site.start(id);
    await site.pass(5_000);
  }
  await site.untilRead("first");
});

test("a backup from amid an import does not stop a keyspace whose import has ended", async () => {
  const site = await start(new Site(), "a");
  await importPart(site);
  const backup = await site.backup();
  await importAll(site);
  await site.pass(2_000);
  await site.restore(backup);
  await site.untilRead("first");
});

test.each(["data abandon kv --yes", "keyspace delete kv --yes --force"])(
  "a backup from after `%s` outranks the mark of a node that was down",
  async (line) => {
    const site = await start(new Site(), "a");
    await importPart(site);
    await site.kill();
    await site.cli(line);
    await site.pass(5_000);
    await site.restore(await site.backup());
    site.start("a");
    await site.writeAll("second");
    expect((await site.verdict()).kinds).not.toContain("importUnfinished kv");
  },
);
