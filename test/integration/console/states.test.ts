// Every page of the console in each state of the verdict, with the longest names, at the widths of
// a desktop and a phone, and by keyboard. The tests share one cluster, and run in order.
import { rm } from "node:fs/promises";
import type { Browser, Page } from "playwright-core";
import { afterAll, beforeAll, expect, test } from "vitest";
import { there } from "../../kit/there.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { WAIT_MS } from "../../kit/processes/waiting.ts";
import { launchBrowser } from "./browser.ts";
import { expectSoundLayout, expectTabReachesAll } from "./long-names.ts";
import { fillWithLongNames, type LongNames } from "./long-names.ts";

type View = keyof LongNames["pages"];

/** Each page is complete once it has all of these. */
const LOADED: Readonly<Record<View, readonly string[]>> = {
  map: [".strip a", "output a", "details td", ".events td"],
  zoom: [".strip a", "details td", ".events td"],
  range: ["text=Why:", ".timeline li"],
  node: [".strip a", "text=Share of keyspace", ".events td"],
  moves: ["text=No range has been moved"],
  servers: ["text=Raft groups"],
};
const POLL = { timeout: WAIT_MS };

let cluster: RealCluster;
let browser: Browser;
let names: LongNames;
let raft = {};
/** Each view has a tab, which stays open while the cluster changes. */
let tabs: Map<View, Page>;

beforeAll(async () => {
  cluster = await RealCluster.start(3, () => ({ raft }));
  names = await fillWithLongNames(cluster);
  browser = await launchBrowser();
  tabs = await openTabs(1);
  for (const [view, page] of tabs) {
    for (const selector of LOADED[view]) await page.locator(selector).first().waitFor();
  }
});

afterAll(async () => {
  await browser.close();
  await names.stop();
});

async function openTabs(serverId: number): Promise<Map<View, Page>> {
  const context = await browser.newContext();
  context.setDefaultTimeout(WAIT_MS);
  await context.addInitScript(`localStorage.setItem("cadastre.problemsOpen", "true")`);
  const opened = new Map<View, Page>();
  for (const [view, fragment] of Object.entries(names.pages)) {
    const page = await context.newPage();
    await page.goto(`http://${there(cluster.servers[serverId - 1]).http}/#${fragment}`);
    opened.set(view as View, page);
  }
  return opened;
}

async function tour(heading: RegExp, pages = tabs): Promise<void> {
  for (const [view, page] of pages) {
    await page.getByRole("heading", { name: heading }).waitFor();
    for (const width of [375, 1_280]) {
      await page.setViewportSize({ width, height: 800 });
      await expectSoundLayout(page, `${view} at ${width}`);
    }
    await expectTabReachesAll(page, view);
  }
}

async function expectStates(page: Page, ...states: string[]): Promise<void> {
  const cells = page.locator("table").first().locator("td:nth-child(2)");
  await expect.poll(() => cells.allTextContents(), POLL).toEqual(states);
}

/** Every card with figures that cannot be read now must say how old they are. */
async function expectOld(...views: View[]): Promise<void> {
  const mark = /old: as of \d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC/;
  for (const view of views) {
    const cards = there(tabs.get(view)).locator("section:not(.verdict, .graphs)");
    const unmarked = (): Promise<string[]> =>
      cards.filter({ hasNotText: mark }).locator("h2").allTextContents();
    await expect.poll(unmarked, POLL).toEqual([]);
    expect(await cards.count()).toBeGreaterThan(0);
  }
}

test("healthy", async () => {
  await tour(/^Healthy/);
});

test("degraded", async () => {
  await cluster.kill(3);
  await rm(cluster.dataDir(3), { recursive: true });
  await cluster.startServer(3);
  await tour(/^Degraded.*server 3 is quarantined/);
  await expectStates(there(tabs.get("servers")), "reachable", "reachable", "quarantined");
});

test("the quarantined server says that it is the faulty one", async () => {
  const own = await openTabs(3);
  const servers = there(own.get("servers"));
  await expectStates(servers, "unknown", "unknown", "quarantined");
  expect(await servers.getByText("Raft groups").count()).toBe(0);
  await tour(/^This server is quarantined/, own);
  await servers.locator(".verdict").getByRole("link", { name: "s2" }).press("Enter");
  await expectStates(servers, "reachable", "reachable", "quarantined");
  await servers.context().close();
});

test("without a quorum, that comes first, and old figures say so", async () => {
  await cluster.kill(2);
  const map = there(tabs.get("map"));
  const first = map.locator(".verdict li").first();
  await expect.poll(() => first.textContent(), POLL).toMatch(/^criticalThe root group has no quo/);
  expect(await map.getByText(/All ranges owned|No moves|can be lost/).count()).toBe(0);
  await map.getByText("or this one is cut off").waitFor();
  await expectOld("map", "zoom", "range", "node", "moves");
  expect(await there(tabs.get("range")).locator("dl").textContent()).toContain("Leaseunknown");
  const servers = there(tabs.get("servers"));
  await expectStates(servers, "reachable", "unreachable", "quarantined");
  expect(await servers.locator(".old").count()).toBe(0);
  await tour(/^No quorum/);
  const { stdout } = await cluster.inProcessVerbs.run("status");
  expect(stdout.split("\n")[0]).toBe("no quorum: server 2 is out of service (and 1 more)");
  expect(stdout.split("\n")[2]).toMatch(/^the root group has no quorum/);
});

test("without its server, the page knows the state of none", async () => {
  await cluster.kill(1);
  await expectStates(there(tabs.get("servers")), "unknown", "unknown", "unknown");
  await expectOld(...tabs.keys());
  await tour(/^Health unknown/);
});

test("without a leader, the figures stay old", async () => {
  raft = { tickMs: 100, electionTimeoutTicksMin: 1_000, electionTimeoutTicksMax: 2_000 };
  await Promise.all([cluster.startServer(1), cluster.startServer(2)]);
  await tour(/^No leader/);
  await expectOld("map", "zoom", "range", "node", "moves");
});

test("with a leader again, nothing is marked as old", async () => {
  raft = {};
  await Promise.all([cluster.kill(1), cluster.kill(2)]);
  await Promise.all([cluster.startServer(1), cluster.startServer(2)]);
  for (const page of tabs.values()) {
    await page.getByRole("heading", { name: /^Degraded/ }).waitFor();
    await expect.poll(() => page.locator(".old, .banner").count(), POLL).toBe(0);
  }
});
