// Takes pictures of every page of the console, before and after some nodes die, to be looked at
// after a change of its layout. All nodes run in this process. Run `npm run build` first, and then:
// node --import ./test/typescript.mjs test/integration/console/survey.ts FOLDER NODE_COUNT
import path from "node:path";
import type * as library from "../../../src/index.ts";
import { there } from "../../kit/there.ts";
import { moduleOf, TODAY } from "../../kit/processes/builds.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { launchBrowser } from "./browser.ts";

const [folder = ".", countText = "3"] = process.argv.slice(2);
const nodeCount = Number(countText);
const { connect } = moduleOf<typeof library>(TODAY, "index.js");
const browser = await launchBrowser();
const cluster = await RealCluster.start();
const cadastre = connect(cluster.endpoints.join());
const page = await browser.newPage({ viewport: { width: 1_100, height: 720 } });
page.setDefaultTimeout(60_000);
const nodes: library.StorageNode[] = [];
let load: NodeJS.Timeout | undefined;

function idOf(index: number): string {
  return nodeCount < 10
    ? `n${index + 1}`
    : `sessions-7d9f8b6c5-${(7_919 * (index + 300)).toString(36)}`;
}

async function save(name: string): Promise<void> {
  await page.waitForTimeout(1_500);
  await page.screenshot({ path: path.join(folder, `${nodeCount}-${name}.png`), fullPage: true });
  const overflow = await page.evaluate("document.documentElement.scrollWidth - innerWidth");
  if (overflow !== 0) process.stdout.write(`${name} is ${String(overflow)} px too wide\n`);
}

async function saveAll(state: string): Promise<void> {
  const rangeIds = await cluster.inProcessVerbs.must("route user:1 --keyspace sessions");
  const pages = {
    node: `node&id=${idOf(nodeCount - 1)}`,
    range: `range&id=${there(/\b\d+\.\d+\.\d+\b/.exec(rangeIds))[0]}`,
    moves: "moves",
    servers: "servers",
    map: "map",
  };
  for (const [name, fragment] of Object.entries(pages)) {
    await page.evaluate(`location.hash = "page=${fragment}"`);
    await save(`${state}-${name}`);
  }
}

try {
  for (let index = 0; index < nodeCount; index++) {
    const id = idOf(index);
    const [address, dataDir] = [`127.0.0.1:${30_000 + index}`, path.join(cluster.dir, id)];
    nodes.push(
      await cadastre.join({
        keyspaces: "all",
        id,
        address,
        dataDir,
        zone: `eu-${1 + (index % 3)}`,
      }),
    );
  }
  await page.goto(`http://${there(cluster.servers[0]).http}/`);
  await cadastre.ensureKeyspace("sessions", { partitions: 4 * nodeCount, data: "none" });
  const routes = await cadastre.routes("sessions");
  const send = async (key: string): Promise<unknown> =>
    await routes.withOwner(key, ({ claim }) =>
      there(nodes.find(({ id }) => id === claim.nodeId)).run(claim, () => "ok"),
    );
  // A few keys are hot, so that their ranges have a rate to show.
  const nextKey = (): string => `user:${Math.floor(1_000 * Math.random() ** 6)}`;
  load = setInterval(() => void send(nextKey()).catch(() => {}), 10);
  await page.getByText("Load, up to").waitFor();
  await page.getByText("All ranges owned").waitFor();
  await saveAll("healthy");

  await cluster.inProcessVerbs.must("keyspace create orders --placement manual --split-at g,m");
  await cluster.inProcessVerbs.must(`grant --keyspace orders --all --to ${idOf(0)}`);
  await Promise.all(nodes.splice(0, Math.ceil(nodeCount / 10)).map((node) => node.abandon()));
  await cluster.kill(3);
  await page
    .getByRole("row", { name: / down / })
    .first()
    .waitFor();
  await saveAll("troubled");
  await page.locator(".verdict button").click();
  await page.emulateMedia({ colorScheme: "dark" });
  await save("troubled-open");
  await page.locator(".verdict button").click();
  await page.setViewportSize({ width: 360, height: 720 });
  await save("troubled-phone");
  await page.setViewportSize({ width: 1_100, height: 720 });
  // The strips are read anew for another width.
  await page.waitForTimeout(3_000);
  await cluster.kill(2);
  await page.getByRole("heading", { name: "No quorum" }).waitFor();
  await save("no-quorum");
} finally {
  clearInterval(load);
  await browser.close();
  await Promise.all(nodes.map((node) => node.abandon()));
  await cadastre.close();
  await cluster.stop();
}
