// The console in a real browser, against three real servers. The tests share one cluster and one
// page, and run in order.
import { rm } from "node:fs/promises";
import path from "node:path";
import type { Browser, Locator, Page } from "playwright-core";
import { afterAll, beforeAll, expect, test } from "vitest";
import type * as library from "../../../src/index.ts";
import { there } from "../../kit/there.ts";
import { moduleOf, TODAY } from "../../kit/processes/builds.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import type { Verbs } from "../../kit/processes/verbs.ts";
import { WAIT_MS } from "../../kit/processes/waiting.ts";
import { launchBrowser } from "./browser.ts";

const MARKUP = "<img/src=x/onerror=alert(1)>";

let cluster: RealCluster;
let browser: Browser;
let page: Page;
let verbs: Verbs;
let origin: string;
const nodes: Awaited<ReturnType<Verbs["startNode"]>>[] = [];
const requested: string[] = [];
const errors: string[] = [];

beforeAll(async () => {
  cluster = await RealCluster.start();
  verbs = cluster.inProcessVerbs;
  origin = `http://${there(cluster.servers[0]).http}`;
  const splitKeys = `${MARKUP},g\\x1b\\xff,m`;
  await verbs.must("keyspace create shop --lease 3s --placement manual --split-at", splitKeys);
  for (const id of ["n1", "n2"]) {
    nodes.push(await verbs.startNode(`node run ${id}`, path.join(cluster.dir, id)));
  }
  browser = await launchBrowser();
  page = await browser.newPage();
  page.setDefaultTimeout(WAIT_MS);
  page.on("request", (request) => requested.push(request.url()));
  page.on("pageerror", (error) => errors.push(error.message));
  page.on("console", (line) => {
    if (line.text().includes("Content Security Policy")) errors.push(line.text());
  });
  await page.goto(origin);
});

afterAll(async () => {
  for (const node of nodes) node.child.kill("SIGKILL");
  await browser.close();
});

/** Waits until the strip's blocks have these owners, as a screen reader hears them. */
async function expectOwners(...owners: string[]): Promise<void> {
  const shown = async (): Promise<string[]> => {
    const labels = await page.locator(".strip").ariaSnapshot();
    return [...labels.matchAll(/\): (\w+)/g)].map((match) => there(match[1]));
  };
  await expect.poll(shown, { timeout: WAIT_MS }).toEqual(owners);
}

function graph(title: string): Locator {
  return page.locator("figure", { hasText: title });
}

async function expectText(locator: Locator, text: RegExp): Promise<void> {
  await expect.poll(() => locator.textContent(), { timeout: WAIT_MS }).toMatch(text);
}

/** Counts the unbroken lines of a graph. */
async function runCount(title: string): Promise<number> {
  return (await graph(title).locator(".line").getAttribute("d"))?.match(/M/g)?.length ?? 0;
}

function paintOf(nodeId: string): Promise<string | null> {
  const link = page.getByRole("link", { name: nodeId, exact: true });
  return page.locator(".node", { has: link }).locator(".swatch").first().getAttribute("class");
}

test("the map follows a grant", async () => {
  await page.getByText("4 unowned ranges").waitFor();
  await expectOwners("unowned", "unowned", "unowned", "unowned");
  await expectText(graph("Unowned ranges").locator("strong"), /^4$/);
  await expectText(graph("Grants/s").locator("strong"), /^0$/);
  await verbs.must("grant --keyspace shop --all --to n1 --reason", `${MARKUP}\u001b`);
  await expectOwners("n1", "n1", "n1", "n1");
  await page.getByText("All ranges owned").waitFor();
  await page.getByText("No moves").waitFor();
  await page.getByText("1 server can be lost").waitFor();
});

test("the graphs follow that grant, and keep their past on another page", async () => {
  await expectText(graph("Unowned ranges").locator("strong"), /^0$/);
  // These nodes send no load reports, which is not the same as no requests.
  await expectText(graph("Requests/s"), /–last .*no node reports load$/);
  await page.getByRole("link", { name: "Moves", exact: true }).click();
  await page.getByText("No range has been moved").waitFor();
  await page.goBack();
  expect(await graph("Unowned ranges").textContent()).toContain("peak 4");
});

test("a search finds the owner of a key, and the keyboard opens a range", async () => {
  await page.getByLabel("Find a key in shop").fill("hex:671bff00");
  await page.locator("output", { hasText: "n1 in range" }).waitFor();
  await page.locator(".strip a").first().focus();
  for (const key of ["ArrowRight", "ArrowRight", "Enter"]) await page.keyboard.press(key);
  expect(await page.locator("dd code").textContent()).toBe("[g\\x1b\\xff, m)");
  await page.getByText("Why:").waitFor();
  await page.goBack();
});

test("markup and control characters in keys and labels stay text", async () => {
  await verbs.must("node update n2 --label", `note=${MARKUP}\u202e`);
  await page.getByRole("cell", { name: `note=${MARKUP}\\u202e` }).waitFor();
  await page.locator(".strip a").first().click();
  expect(await page.locator("dd code").textContent()).toBe(`[-inf, ${MARKUP})`);
  expect(await page.locator("img").count()).toBe(0);
  await page.goBack();
});

test("the map follows a node's death", async () => {
  there(nodes[0]).child.kill("SIGKILL");
  await page.getByRole("row", { name: /^n1 silent/ }).waitFor();
  await expectOwners("unowned", "unowned", "unowned", "unowned");
  await page.getByRole("row", { name: /^n1 down/ }).waitFor();
  await page.getByRole("row", { name: /4 ranges lease of n1 expired/ }).waitFor();
  await page.locator(".strip a").last().click();
  await page.locator("dd", { hasText: "unowned" }).waitFor();
  expect(await page.locator("dl").textContent()).toContain("Lease–");
  await page.goBack();
  await page.getByRole("link", { name: "n1", exact: true }).click();
  await page.getByText("cadastre node drain n1").waitFor();
  await page.goBack();
});

test("problems are folded into one line, and stay as the keyboard left them", async () => {
  const toggle = page.getByRole("button", { name: "1 notice" });
  const remedy = page.locator(".verdict li", { hasText: "cadastre node remove n1" });
  expect(await toggle.getAttribute("aria-expanded")).toBe("false");
  expect((await page.locator(".verdict").boundingBox())?.height).toBeLessThan(60);
  await toggle.press("Enter");
  await page.getByRole("link", { name: "Moves", exact: true }).click();
  await page.reload();
  await remedy.waitFor();
  await toggle.press("Space");
  await remedy.waitFor({ state: "detached" });
  await page.goBack();
});

test("a range's page follows its history and lineage, and the CLI agrees", async () => {
  await page.locator(".strip a").last().click();
  await page.locator(".timeline").getByText("lease of n1 expired").waitFor();
  expect(await page.locator(".timeline q").textContent()).toBe(`${MARKUP}\\u001b`);
  await verbs.must("split x --keyspace shop --at t --reason hot");
  await verbs.must("merge m --keyspace shop --reason cold");
  await page
    .getByRole("row", { name: /merged/ })
    .getByRole("link")
    .nth(1)
    .click();
  await page.getByText("does not exist now").waitFor();
  await expect
    .poll(() => page.locator(".timeline q").allTextContents(), { timeout: WAIT_MS })
    .toEqual(["cold", "hot", `${MARKUP}\\u001b`]);
  await page.getByRole("link", { name: "Map", exact: true }).click();

  const { events } = JSON.parse(await verbs.must("range history x --keyspace shop -o json")) as {
    events: { cause: string; revision: string; time: string }[];
  };
  const granted = there(events.find(({ cause }) => cause === "granted"));
  expect(granted).toMatchObject({ epoch: granted.revision, owner: { nodeId: "n1" } });
  for (const moment of [`--at ${granted.time}`, `--at-revision ${granted.revision}`]) {
    expect(await verbs.must(`route x ${moment}`)).toMatch(/owner +n1 .*\n.*\\u001b\n.*n1 expired/);
  }
});

test("the page says that its server is away, and reconnects after the restart", async () => {
  await expectText(graph("Grants/s").locator("strong"), /^0$/);
  const runsBefore = await runCount("Grants/s");
  await cluster.kill(1);
  await page.getByText("This server does not answer.").first().waitFor();
  await page.getByRole("heading", { name: "Health unknown" }).waitFor();
  const values = (): Promise<string[]> => page.locator("figure strong").allTextContents();
  await expect.poll(values, { timeout: WAIT_MS }).toEqual(["–", "–", "–"]);
  // An outage that falls between two polls of the counts leaves no gap in their line.
  await page.waitForEvent("requestfailed", (one) => one.url().includes("linearizableGroup"));
  await cluster.startServer(1);
  await cluster.waitReady();
  await verbs.must("keyspace create later --split-at m");
  await page.getByRole("heading", { name: /^later/ }).waitFor();
  await page.getByRole("alert").waitFor({ state: "detached" });
  // The server has applied the earlier grants again, and they must not count as new ones.
  await expectText(graph("Grants/s"), /nodes0last .*peak 0$/);
  expect(await runCount("Grants/s")).toBeGreaterThan(runsBefore);
});

test("the bounds of a hash keyspace are those that the CLI prints", async () => {
  await verbs.must("keyspace create hashed --kind hash --partitions 3 --placement manual");
  const printed = (await verbs.must("range list hashed")).match(/\[\S+, \S+\)/g);
  expect(printed).toHaveLength(3);
  await page.goto(`${origin}/#page=map&keyspace=hashed`);
  await page.getByRole("link", { name: there(printed?.[1]) }).click();
  expect(await page.locator("dd code").textContent()).toBe(printed?.[1]);
});

test("a phone's width needs no sideways scrolling, and a block zooms in", async () => {
  const keys = Array.from({ length: 59 }, (_, index) => `k${10 + index}`);
  await verbs.must("keyspace create many --split-at", keys.join());
  await page.setViewportSize({ width: 360, height: 700 });
  await page.goto(`${origin}/#page=map&keyspace=many`);
  await page.getByRole("link", { name: /^5 ranges \[k14, k19\)/ }).click();
  await page.getByRole("link", { name: /^Range \S+ \[k18, k19\)/ }).waitFor();
  expect(await page.locator(".strip a").count()).toBe(5);
  expect(await page.evaluate("document.documentElement.scrollWidth")).toBe(360);
});

test("a range's page offers a grant only to an eligible node, and joins change no colour", async () => {
  const flags = {
    a1: "--keyspace shop --label disk=ssd",
    a2: "--label disk=hdd",
    a3: "--label disk=ssd",
    a4: "--label disk=ssd",
    a5: "--label disk=ssd",
  };
  const paintBefore = await paintOf("n2");
  for (const [id, more] of Object.entries(flags))
    nodes.push(await verbs.startNode(`node run ${id} ${more}`, path.join(cluster.dir, id)));
  await verbs.must("node drain a3");
  await verbs.must("keyspace create fast --data none --placement auto --require-label disk=ssd");
  await page.goto(`${origin}/#page=map&keyspace=fast`);
  await page.getByRole("row", { name: /^a5/ }).waitFor();
  expect(await paintOf("n2")).toBe(paintBefore);
  await page.getByRole("link", { name: /^Range \S+ \[-inf, \+inf\)/ }).click();
  await page.getByText(/--to a[45] --dry-run/).waitFor();
  // No running node has the local data of this keyspace.
  await page.goto(`${origin}/#page=map&keyspace=shop`);
  await page.locator(".strip a").first().click();
  await page.getByText("cadastre explain range").waitFor();
  expect(await page.getByText("--dry-run").count()).toBe(0);
});

test("running nodes have different colours, which outlast a removal and a reload", async () => {
  await page.setViewportSize({ width: 1_100, height: 700 });
  await page.goto(`${origin}/#page=map&keyspace=fast`);
  const paints = () => Promise.all(["a1", "a2", "a3", "a4", "a5", "n2"].map(paintOf));
  const before = await paints();
  expect(new Set(before.map((paint) => paint?.match(/colour\d/)?.[0])).size).toBe(6);
  await verbs.must("node remove n1 --accept-data-loss --yes");
  await page.reload();
  expect(await paints()).toEqual(before);
});

test("the graph of grants shows those of the planner", async () => {
  // A slow poll makes a gap, which may hide the grants of any one keyspace.
  let round = 0;
  const grantMore = async (): Promise<string | null> => {
    await verbs.must(`keyspace create more${round++} --data none --placement auto --split-at m`);
    return await graph("Grants/s").textContent();
  };
  await expect.poll(grantMore, { timeout: WAIT_MS, interval: 1_500 }).toMatch(/peak (0\.)?[1-9]/);
});

test("a node's page shows its own keyspace, load, hot keys and events", async () => {
  await verbs.must("keyspace create zoo --kind hash --partitions 4 --data none --placement manual");
  const cadastre = moduleOf<typeof library>(TODAY, "index.js").connect(cluster.endpoints.join());
  const place = { address: "127.0.0.1:1", dataDir: path.join(cluster.dir, "z1") };
  const node = await cadastre.join({ id: "z1", keyspaces: ["zoo"], ...place });
  await verbs.must("grant --keyspace zoo --all --to z1");
  const routes = await cadastre.routes("zoo");
  const send = (): Promise<unknown> =>
    routes.withOwner(MARKUP, ({ claim }) => node.run(claim, () => "ok"));
  const traffic = setInterval(() => void send().catch(() => {}), 50);
  const section = (name: RegExp): Locator =>
    page.locator("section", { has: page.getByRole("heading", { name }) });
  try {
    await page.goto(`${origin}/#page=node&id=z1`);
    await expectText(section(/^Its keyspaces/).locator("table"), /nodezoo4 of 4[1-9]\d*$/);
    await page.getByRole("cell", { name: "[-4611686018427387904, 0)" }).waitFor();
    await expectText(page.locator("dl"), /Load \(1 min\)[1-9]\d* requests?\/s/);
    await section(/^Hot keys/)
      .getByRole("cell", { name: MARKUP })
      .waitFor();
    await expectText(section(/^Recent events/).locator("tbody"), /^[^a-z]+zoo\d+ ranges[^:]+z1 $/);
    await page.getByRole("link", { name: "Open the keyspace" }).click();
    await page
      .locator("details")
      .getByRole("row", { name: /^<img\S+ \S+ z1 / })
      .waitFor();
    expect(await page.locator("img").count()).toBe(0);
    await verbs.must("keyspace delete zoo --yes --force");
    await node.leave();
    await page
      .getByRole("row", { name: /^z1 left 0/ })
      .getByRole("link")
      .click();
    await page.getByText("This node owns no range, because it has no session.").waitFor();
    await page.goBack();
  } finally {
    clearInterval(traffic);
    await node.abandon();
    await cadastre.close();
  }
});

test("hundreds of nodes are folded, and can be filtered", async () => {
  await page.route(/listNodes/, async (route) => {
    const list = (await (await fetch(route.request().url())).json()) as { nodes: object[] };
    const many = Array.from({ length: 300 }, (_, at) => ({ ...list.nodes[0], nodeId: `p${at}` }));
    await route.fulfill({ json: { ...list, nodes: many } });
  });
  const rows = page.getByRole("row", { name: /^p\d/ });
  await page.getByRole("button", { name: "Show all 300" }).waitFor();
  expect(await rows.count()).toBe(12);
  await page.getByLabel("Filter the nodes").fill("p29");
  await expect.poll(() => rows.count(), { timeout: WAIT_MS }).toBe(11);
  await page.reload();
  await expect.poll(() => rows.count(), { timeout: WAIT_MS }).toBe(11);
  await page.unrouteAll({ behavior: "wait" });
});

test("the verdict follows the loss of another server", async () => {
  // Its ranges have lost their owner, which is worse, and would keep the headline.
  await verbs.must("keyspace delete shop --yes --force");
  await page.getByRole("link", { name: "Moves", exact: true }).click();
  await page.getByText("No range has been moved").waitFor();
  await page.getByRole("link", { name: "Servers", exact: true }).click();
  const { productVersion } = JSON.parse(await verbs.must("status -o json")) as Record<
    string,
    string
  >;
  const figures = new RegExp(String.raw`^s3 reachable ${productVersion} [\d.ms ]+s? \d+ 127`);
  await page.getByRole("row", { name: figures }).waitFor();
  await cluster.kill(3);
  await page.getByRole("row", { name: /^s3 unreachable – – – / }).waitFor();
  await page.getByRole("heading", { name: /Degraded.*server 3 is out of service/ }).waitFor();
  expect((await page.locator(".verdict").boundingBox())?.height).toBeLessThan(60);
  await page.getByRole("button", { name: /\d warning/ }).click();
  await page.getByText("no server can be lost").waitFor();
  await page.getByRole("link", { name: "Server 3 is out of service" }).waitFor();
  await page.getByRole("button", { name: /\d warning/ }).click();
});

test("a server that returns without its volume is quarantined, and not unreachable", async () => {
  await rm(cluster.dataDir(3), { recursive: true });
  await cluster.startServer(3);
  await page.getByRole("row", { name: /^s3 quarantined – – – / }).waitFor();
  await page.getByRole("heading", { name: /Degraded.*server 3 is quarantined/ }).waitFor();
});

test("the loss of the quorum is evident while the problems are folded", async () => {
  await cluster.kill(2);
  await page.getByRole("heading", { name: /^No quorum/ }).waitFor();
  await page.getByRole("button", { name: /\d critical/, expanded: false }).waitFor();
  await page.getByRole("row", { name: /^s1 \(this one\) reachable \S+ [\d.ms ]+ – 127/ }).waitFor();
});

test("the page asked only its own server, under a policy that it never broke", async () => {
  const policy = (await fetch(origin)).headers.get("content-security-policy");
  expect(policy).toMatch(/^default-src 'none'; script-src 'self';/);
  expect(new Set(requested.map((url) => new URL(url).origin))).toEqual(new Set([origin]));
  expect(errors).toEqual([]);
});
