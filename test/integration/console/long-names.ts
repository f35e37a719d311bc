// A cluster whose names, keys, labels and addresses are the longest that are legal, and the checks
// of layout and keyboard that every page of its console must pass.
import path from "node:path";
import type { Page } from "playwright-core";
import { expect } from "vitest";
import type * as library from "../../../src/index.ts";
import { there } from "../../kit/there.ts";
import { moduleOf, TODAY } from "../../kit/processes/builds.ts";
import type { RealCluster } from "../../kit/processes/cluster.ts";

const nameOf = (stem: string): string => stem.padStart(64, "w");
export const keyOf = (last: string): string => last.padStart(4_096, "k");

export const KEYSPACE: string = nameOf("space");
export const NODE_IDS: readonly [string, string] = [nameOf("node1"), nameOf("node2")];
export const LABEL: string = `${nameOf("label")}=${"v".repeat(256)}`;
/** No longer key is sampled. */
export const HOT_KEY: string = "h".repeat(512);
/** There are more ranges than a phone's strip has blocks. */
const SPLIT_KEYS: readonly string[] = "abcdefghijklmnopqrstuvwxy".split("").map(keyOf);

export interface LongNames {
  /** The fragment of each page's URL. */
  readonly pages: Readonly<Record<"map" | "zoom" | "range" | "node" | "moves" | "servers", string>>;
  readonly rangeId: string;
  stop(): Promise<void>;
}

/** The first node owns every range, and serves requests for the hot key. */
export async function fillWithLongNames(cluster: RealCluster): Promise<LongNames> {
  const verbs = cluster.inProcessVerbs;
  const create = `keyspace create ${KEYSPACE} --data none --placement manual --split-at`;
  await verbs.must(create, SPLIT_KEYS.join());
  const cadastre = moduleOf<typeof library>(TODAY, "index.js").connect(cluster.endpoints.join());
  const address = `${Array<string>(4).fill("h".repeat(60)).join(".")}.invalid:1`;
  const nodes: library.StorageNode[] = [];
  for (const id of NODE_IDS) {
    const place = { address, zone: nameOf("zone"), dataDir: path.join(cluster.dir, id) };
    nodes.push(await cadastre.join({ id, keyspaces: [KEYSPACE], ...place }));
    await verbs.must(`node update ${id} --label`, LABEL);
  }
  const grant = `grant --keyspace ${KEYSPACE} --all --to ${NODE_IDS[0]} --reason`;
  await verbs.must(grant, "r".repeat(256));
  const routes = await cadastre.routes(KEYSPACE);
  const send = (): Promise<unknown> =>
    routes.withOwner(HOT_KEY, ({ claim }) => there(nodes[0]).run(claim, () => "ok"));
  const route = await verbs.must(`route ${keyOf("b")} --keyspace ${KEYSPACE}`);
  const rangeId = there(/\b\d+\.\d+\.\d+\b/.exec(route))[0];
  const traffic = setInterval(() => void send().catch(() => {}), 100);
  const hex = (last: string): string => Buffer.from(keyOf(last)).toString("hex");
  return {
    rangeId,
    pages: {
      map: `page=map&keyspace=${KEYSPACE}&key.${KEYSPACE}=${keyOf("b")}`,
      zoom: `page=map&keyspace=${KEYSPACE}&start=${hex("a")}&end=${hex("d")}`,
      range: `page=range&id=${rangeId}`,
      node: `page=node&id=${NODE_IDS[0]}`,
      moves: "page=moves",
      servers: "page=servers",
    },
    stop: async () => {
      clearInterval(traffic);
      await Promise.all(nodes.map((node) => node.abandon()));
      await cadastre.close();
    },
  };
}

/** On a phone, a table may scroll sideways within its card. Nothing else may. */
const LAYOUT_FAULTS = `[
  document.documentElement.scrollWidth > innerWidth && "the page scrolls sideways",
  ...[...document.querySelectorAll("section, .banner")].map((card) =>
    card.scrollWidth > card.clientWidth && "spills: " + card.textContent.slice(0, 30)),
  ...[...document.querySelectorAll(".scroll")].map((table) =>
    table.scrollWidth > Math.max(table.clientWidth, 1100) &&
      "wide: " + table.textContent.slice(0, 30)),
  ...[...document.querySelectorAll("td, dd, h2, summary, output")].map((part) =>
    part.offsetHeight > 300 && "tall: " + part.textContent.slice(0, 30)),
].filter(Boolean)`;

export async function expectSoundLayout(page: Page, what: string): Promise<void> {
  expect.soft(await page.evaluate(LAYOUT_FAULTS), what).toEqual([]);
}

/** The arrow keys reach the other blocks of a strip. */
const LIST_CONTROLS = `(() => {
  const all = document.querySelectorAll("a, button, input, summary");
  const isListed = (one) => one.checkVisibility() && !one.matches(".strip a + a");
  window.unreached = new Set([...all].filter(isListed));
  onkeyup = () => {
    const focused = document.activeElement;
    if (getComputedStyle(focused).outlineStyle !== "none") unreached.delete(focused);
  };
  document.querySelector("nav a").focus();
  unreached.delete(document.activeElement);
  return unreached.size;
})()`;
const UNREACHED = "[...unreached].filter((one) => one.isConnected).map((one) => one.textContent)";

/** Tab must reach every control, and show where the focus is. */
export async function expectTabReachesAll(page: Page, what: string): Promise<void> {
  const unreached = (): Promise<string[]> => page.evaluate(UNREACHED);
  const controlCount = await page.evaluate<number>(LIST_CONTROLS);
  for (let press = 0; press < controlCount; press++) await page.keyboard.press("Tab");
  // A box that scrolls is a stop too, and controls appear as answers arrive.
  for (let press = 0; press < controlCount && (await unreached()).length > 0; press++) {
    await page.keyboard.press("Tab");
  }
  expect.soft(await unreached(), what).toEqual([]);
}
