// What the console's URLs and titles hold, where wrong links lead, and how long text is copied.
// One server is enough for these; `states.test.ts` has the clusters in trouble.
import type { Browser, Locator, Page } from "playwright-core";
import { afterAll, beforeAll, expect, onTestFinished, test } from "vitest";
import { there } from "../../kit/there.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { WAIT_MS } from "../../kit/processes/waiting.ts";
import { launchBrowser } from "./browser.ts";
import { fillWithLongNames, HOT_KEY, keyOf, KEYSPACE, LABEL } from "./long-names.ts";
import { expectSoundLayout, type LongNames, NODE_IDS } from "./long-names.ts";

let cluster: RealCluster;
let browser: Browser;
let names: LongNames;
let origin: string;

beforeAll(async () => {
  cluster = await RealCluster.start(1);
  origin = `http://${there(cluster.servers[0]).http}`;
  names = await fillWithLongNames(cluster);
  await cluster.inProcessVerbs.must("keyspace create shop --data none --placement manual");
  await cluster.inProcessVerbs.must("split a --keyspace shop --at m");
  browser = await launchBrowser();
});

afterAll(async () => {
  await browser.close();
  await names.stop();
});

/** Each page has its own storage, as a colleague's browser does. */
async function open(fragment: string): Promise<Page> {
  const page = await browser.newPage({ permissions: ["clipboard-read", "clipboard-write"] });
  onTestFinished(() => page.close());
  page.setDefaultTimeout(WAIT_MS);
  await page.goto(`${origin}/#${fragment}`);
  return page;
}

function sendOn(page: Page): Promise<Page> {
  return open(new URL(page.url()).hash.slice(1));
}

/** Uses no pointer. */
async function tabTo(target: Locator): Promise<void> {
  await target.waitFor();
  for (let press = 0; press < 200; press++) {
    if ((await target.and(target.page().locator(":focus")).count()) > 0) return;
    await target.page().keyboard.press("Tab");
  }
  throw new Error("Tab does not reach it");
}

test("a search is in the URL, and Back and Forward pass it as one step", async () => {
  const key = "z &=#+%é\\xff";
  const page = await open("page=moves");
  await tabTo(page.getByRole("link", { name: "Map", exact: true }));
  await page.keyboard.press("Enter");
  const search = page.getByLabel("Find a key in shop");
  await tabTo(search);
  await page.keyboard.type(key);
  const routed = await cluster.inProcessVerbs.must("range list shop");
  const rangeId = there(routed.match(/\d+\.\d+\.\d+/g)?.[1]);
  await page.locator("output", { hasText: `unowned in range ${rangeId}` }).waitFor();

  const colleague = await sendOn(page);
  expect(await colleague.getByLabel("Find a key in shop").inputValue()).toBe(key);
  await colleague.locator("output", { hasText: `unowned in range ${rangeId}` }).waitFor();

  await tabTo(page.locator("output a"));
  await page.keyboard.press("Enter");
  await page.getByRole("heading", { name: `Range ${rangeId}` }).waitFor();
  await page.goBack();
  expect(await search.inputValue()).toBe(key);
  await page.goBack();
  await page.getByText("No range has been moved").waitFor();
  await page.goForward();
  expect(await search.inputValue()).toBe(key);
});

test("what is unfolded is in the URL", async () => {
  const node = await open(names.pages.node);
  await node.getByRole("button", { name: "Show all 26" }).press("Enter");
  await (await sendOn(node)).getByRole("button", { name: "Show the first 8" }).waitFor();

  const map = await open("page=map");
  await map.locator("summary").first().press("Enter");
  await map.getByText("cadastre top keys --keyspace shop").waitFor();
  const colleague = await sendOn(map);
  await colleague.locator("summary").first().waitFor();
  expect(await colleague.locator("details[open]").count()).toBe(1);
});

test("a page of a range's history is in the URL", async () => {
  const verbs = cluster.inProcessVerbs;
  for (let round = 0; round < 13; round++) {
    await verbs.must("split a --keyspace shop --at c");
    await verbs.must("merge a --keyspace shop");
  }
  const rangeId = there(/\d+\.\d+\.\d+/.exec(await verbs.must("range list shop")))[0];
  const page = await open(`page=range&id=${rangeId}`);
  await page.getByText("Earlier", { exact: true }).press("Enter");
  await page.getByText("Latest", { exact: true }).waitFor();
  const earlier = await page.locator(".timeline li").allTextContents();
  const colleague = await sendOn(page);
  await colleague.getByText("Lineage").waitFor();
  expect(await colleague.locator(".timeline li").allTextContents()).toEqual(earlier);
  await page.goBack();
  await expect.poll(() => page.locator(".timeline li").count(), { timeout: WAIT_MS }).toBe(25);
});

test.each([
  ["page=map&keyspace=<b>x", "There is no keyspace <b>x."],
  ["page=map&key.gone=a", "There is no keyspace gone."],
  ["page=node&id=gone", "There is no node gone."],
  [`page=node&id=${NODE_IDS[0]}&keyspace=gone`, "There is no keyspace gone."],
  [`page=node&id=${NODE_IDS[0]}&keyspace=shop`, "This node owns no range in shop."],
  ["page=range&id=1.9999.0", "Range 1.9999.0 does not exist now"],
  ["page=range&id=zz", "There is no range zz."],
  ["page=range", "This link names no range."],
  ["page=constructor", "There is no page constructor."],
])("the link %s says: %s", async (fragment, message) => {
  await (await open(fragment)).getByText(message).waitFor();
});

test("each page has its own title", async () => {
  const page = await open("");
  const titles = {
    "": "Map",
    [names.pages.map]: `Keyspace ${KEYSPACE}`,
    [names.pages.zoom]: `Part of ${KEYSPACE}`,
    [names.pages.range]: `Range ${names.rangeId}`,
    [names.pages.node]: `Node ${NODE_IDS[0]}`,
    "page=moves": "Moves",
    "page=servers": "Servers",
    "page=other": "No such page",
  };
  for (const [fragment, title] of Object.entries(titles)) {
    await page.goto(`${origin}/#${fragment}`);
    await expect
      .poll(() => page.title(), { timeout: WAIT_MS })
      .toBe(`${title} · test s1 · Cadastre`);
  }
});

test("a block between two of the longest keys zooms in", async () => {
  const page = await open(names.pages.zoom);
  await page.getByText("3 ranges. Select a block").waitFor();
});

test("a shortened key or label is copied whole, or selected without a clipboard", async () => {
  const copy = async (place: Locator): Promise<unknown> => {
    await place
      .getByRole("button", { name: /^Copy / })
      .last()
      .press("Enter");
    await place.getByRole("button", { name: /^Copied / }).waitFor();
    return await place.page().evaluate("navigator.clipboard.readText()");
  };
  const map = await open(names.pages.map);
  expect(await copy(map.getByRole("row", { name: /node1 up/ }))).toBe(LABEL);
  expect(await copy(map.locator("details table"))).toBe(HOT_KEY);
  const range = await open(names.pages.range);
  expect(await copy(range.locator("dl"))).toBe(keyOf("c"));
  await range.evaluate("delete Navigator.prototype.clipboard");
  await range.getByRole("button", { name: /^Copy k/ }).press("Enter");
  const selected = (): Promise<unknown> => range.evaluate("getSelection().toString()");
  await expect.poll(selected, { timeout: WAIT_MS }).toBe(keyOf("b"));
});

test("a move between the longest names fits", async () => {
  const page = await open(names.pages.moves);
  const [fromNodeId, toNodeId] = NODE_IDS;
  const ids = { moveId: "1.9", rangeId: names.rangeId, fromNodeId, toNodeId };
  const move = { ...ids, step: "copy", reason: "r".repeat(256), waitingFor: "", elapsedMs: "1" };
  await page.route(/listMoves/, (route) => route.fulfill({ json: { moves: [move] } }));
  await page.getByRole("link", { name: toNodeId }).waitFor();
  for (const width of [375, 1_280]) {
    await page.setViewportSize({ width, height: 800 });
    await expectSoundLayout(page, `moves at ${width}`);
  }
});

test("a range that cannot be read is marked as old, although the lists can", async () => {
  const page = await open(names.pages.range);
  await page.getByText("Lineage").waitFor();
  await page.route(/getRange/, (route) => route.abort());
  await page.getByRole("heading", { name: /^Range.*old: as of/ }).waitFor();
  expect(await page.locator("dl").textContent()).toContain("Leaseunknown");
});
