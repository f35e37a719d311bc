// Makes docs/reference/console.png from a real cluster. Run `npm run build` first, and then:
// node --import ./test/typescript.mjs test/integration/console/screenshot.ts [FOLDER]
// With a folder, it writes there, and adds a range in dark colours, a phone and a dead node.
import path from "node:path";
import { there } from "../../kit/there.ts";
import { ROOT } from "../../kit/processes/builds.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freePorts } from "../../kit/processes/ports.ts";
import type { Verbs } from "../../kit/processes/verbs.ts";
import { launchBrowser } from "./browser.ts";

const [folder] = process.argv.slice(2);
const browser = await launchBrowser();
const cluster = await RealCluster.start();
const { verbs } = cluster;
const nodes: Awaited<ReturnType<Verbs["startNode"]>>[] = [];
try {
  const splitKeys = "b,d,f,g,i,k,m,n,p,r,s,u,w,x,y";
  const ports = await freePorts(4);
  for (const [index, zone] of ["eu-a", "eu-b", "eu-c", "eu-a"].entries()) {
    const id = `store-${index + 1}`;
    const line = `demo node ${id} --zone ${zone} --listen 127.0.0.1:${ports[index]}`;
    nodes.push(await verbs.startNode(line, path.join(cluster.dir, id)));
  }
  await verbs.must(
    "keyspace create accounts --placement auto --replicas 2 --min-in-sync 1 --split-at",
    splitKeys,
  );
  await verbs.must("shard enable --yes");
  await verbs.must("shard split --keyspace accounts --at n --wait");
  nodes.push(verbs.spawn("demo load --duration 2m --rate 200"));
  const page = await browser.newPage({ viewport: { width: 1_100, height: 720 } });
  const save = (name: string): Promise<unknown> =>
    page.screenshot({
      path: path.join(folder ?? path.join(ROOT, "docs/reference"), name),
      fullPage: true,
    });
  const leader = there(cluster.servers[((await cluster.leaderOf(1)) ?? 1) - 1]);
  await page.goto(`http://${leader.http}/`);
  await page.getByRole("searchbox").fill("maria");
  await page.getByText("in range").waitFor();
  await page.getByText("Load, up to").waitFor();
  await page.getByText("No moves").waitFor({ timeout: 90_000 });
  await page.getByRole("heading", { name: "Healthy" }).waitFor();
  // The graphs need some time to fill.
  await page
    .getByText(/^last ([45]\ds|\dm)/)
    .first()
    .waitFor({ timeout: 60_000 });
  await page.getByRole("searchbox").blur();
  await save("console.png");
  if (folder !== undefined) {
    const range = "f --keyspace accounts";
    await verbs.must(`split ${range} --at fm --reason`, "one tenant is hot");
    await page.emulateMedia({ colorScheme: "dark" });
    await page.locator(".strip a").nth(3).click();
    await page.getByText("Lineage").waitFor();
    await save("range.png");
    await page.setViewportSize({ width: 380, height: 720 });
    await save("phone-range.png");
    await page.getByRole("link", { name: "Map", exact: true }).click();
    await page.locator(".strip a").first().waitFor();
    await save("phone.png");
    there(nodes[0]).child.kill("SIGKILL");
    await page.locator(".verdict button").click();
    await page.getByRole("link", { name: "store-1 is down" }).waitFor();
    await save("phone-incident.png");
  }
} finally {
  for (const node of nodes) node.child.kill("SIGKILL");
  await browser.close();
  await cluster.stop();
}
