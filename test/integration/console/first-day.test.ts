// A new operator's first day with the console: its commands, a replica that stops, links, the loss
// of its server, and signing in. The tests without TLS share one cluster, and run in order.
import { readFileSync } from "node:fs";
import path from "node:path";
import type { Browser, BrowserContextOptions, Locator, Page } from "playwright-core";
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from "vitest";
import { Pki } from "../../common/tls/pki.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import type { Running } from "../../kit/processes/child.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freeAddress } from "../../kit/processes/ports.ts";
import { Verbs } from "../../kit/processes/verbs.ts";
import { WAIT_MS } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { launchBrowser } from "./browser.ts";

const POLL = { timeout: WAIT_MS };
const HEIGHT = 500;

let browser: Browser;

beforeAll(async () => {
  browser = await launchBrowser();
});

afterAll(() => browser.close());

async function open(url: string, options: BrowserContextOptions = {}): Promise<Page> {
  const page = await browser.newPage({ viewport: { width: 1_280, height: HEIGHT }, ...options });
  onTestFinished(() => page.close());
  page.setDefaultTimeout(WAIT_MS);
  await page.goto(url);
  return page;
}

/** The distinct owners in the strip, as a screen reader hears them. */
async function ownersOn(page: Page): Promise<Set<string>> {
  const labels = await page.locator(".strip").ariaSnapshot();
  return new Set(labels.matchAll(/\): (\w+)/g).map((match) => there(match[1])));
}

async function isInView(target: Locator): Promise<boolean> {
  const { height, y } = there(await target.boundingBox());
  return y >= 0 && y + height <= HEIGHT;
}

function scrolled(page: Page): Promise<number> {
  return page.evaluate<number>("scrollY");
}

describe("without TLS", () => {
  let cluster: RealCluster;
  const nodes = new Map<string, Running>();
  const urlOf = (fragment: string, serverId = 1): string =>
    `http://${there(cluster.servers[serverId - 1]).http}/#${fragment}`;

  beforeAll(async () => {
    cluster = await RealCluster.start();
  });

  afterAll(() => {
    for (const node of nodes.values()) node.child.kill("SIGKILL");
  });

  test("the empty console's commands give ranges that spread and fail over", async () => {
    const page = await open(urlOf(""));
    const commands = page.locator(".steps .command code");
    const exported = there(await commands.first().textContent());
    const endpoints = there(/^export CADASTRE_ENDPOINTS=([\d.:,]+)$/.exec(exported)?.[1]);
    const terminal = new Verbs(BINARY, endpoints.split(","), { cwd: cluster.dir });
    const nextCommand = async (leftCount: number): Promise<string> => {
      await expect.poll(() => commands.count(), POLL).toBe(1 + leftCount);
      return there(await commands.nth(1).textContent()).replace(/^cadastre /, "");
    };
    await terminal.must(await nextCommand(4));
    for (const [at, id] of ["n1", "n2", "n3"].entries()) {
      nodes.set(id, terminal.spawn(await nextCommand(3 - at)));
    }
    await expect.poll(() => ownersOn(page), POLL).toEqual(new Set(["n1", "n2", "n3"]));
    expect(await commands.count()).toBe(0);
    there(nodes.get("n1")).child.kill("SIGKILL");
    await expect.poll(() => ownersOn(page), POLL).toEqual(new Set(["n2", "n3"]));
  });

  test("a range marks a copy that has stopped, is not in sync, or is missing", async () => {
    const verbs = cluster.inProcessVerbs;
    await verbs.must("keyspace create kv --placement auto --replicas 4 --repair-after 10m");
    for (const id of ["r1", "r2", "r3"]) {
      const line = `demo node ${id} --keyspace kv --listen ${await freeAddress()}`;
      nodes.set(id, await verbs.startNode(line, path.join(cluster.dir, id)));
    }
    const rangeId = there(/\d+\.\d+\.\d+/.exec(await verbs.must("range list kv")))[0];
    const page = await open(urlOf(`page=range&id=${rangeId}`));
    const copies = async (): Promise<string[]> =>
      await page.locator(".copies li").allTextContents();
    await expect.poll(copies, POLL).toEqual(["r1", "r2", "r3", "1 more needed"]);
    there(nodes.get("r3")).child.kill("SIGTERM");
    await expect.poll(copies, POLL).toEqual(["r1", "r2", "r3 stopped", "1 more needed"]);
    expect(await verbs.must("range list kv")).toContain("r3 (in sync, but stopped)");
    // A real copy of an empty range is built too quickly to be seen.
    await page.route(/getRange/, async (route) => {
      const text = await (await fetch(route.request().url())).text();
      const body = text.replace(/("nodeId":"r2"[^}]*"inSync":)true/, "$1false");
      await route.fulfill({ body, contentType: "application/json" });
    });
    await expect.poll(copies, POLL).toContain("r2 not in sync");
    await page.unrouteAll({ behavior: "wait" });
  });

  test("a link leads to the top of its page, and typing scrolls nothing", async () => {
    const page = await open(urlOf("page=map"), { viewport: { width: 1_280, height: 200 } });
    await page.locator(".events td").first().waitFor();
    await page.getByLabel("Find a key in kv").fill("apple");
    await page.locator("output", { hasText: "in range" }).waitFor();
    expect(await scrolled(page)).toBeGreaterThan(0);
    await page.locator("output a").last().click();
    await page.getByText("Why:").waitFor();
    expect(await scrolled(page)).toBe(0);
  });

  test("a shared search shows its answer, in a new tab and in an open one", async () => {
    const page = await open(urlOf("page=map&key.kv=apple"));
    const answer = page.locator("output", { hasText: "in range" });
    await page.locator(".events td").first().waitFor();
    await expect.poll(() => isInView(answer), POLL).toBe(true);
    expect(await scrolled(page)).toBeGreaterThan(0);
    await page.goto(urlOf("page=servers"));
    await page.getByText("Raft groups").waitFor();
    await page.goto(urlOf("page=map&key.kv=pear"));
    await page.locator(".events td").first().waitFor();
    await expect.poll(() => isInView(answer), POLL).toBe(true);
  });

  test("without its server, the page links to the same view on the others", async () => {
    const page = await open(urlOf("page=moves"));
    await page.getByRole("heading", { name: /^Moves/ }).waitFor();
    await cluster.kill(1);
    const links = page.getByRole("alert").getByRole("link");
    await expect.poll(() => links.allTextContents(), POLL).toEqual(["s2", "s3"]);
    await links.first().click();
    await page.getByText("s2 · live").waitFor();
    expect(page.url()).toBe(urlOf("page=moves", 2));
  });

  test("the headline names an outage, and not the lost server that is listed first", async () => {
    const verbs = cluster.inProcessVerbs;
    await verbs.must("keyspace create shop --data none --placement auto --split-at m");
    const outage = "keyspace shop: no owner for 2 of 2 ranges";
    const page = await open(urlOf("", 2));
    await page.getByRole("heading", { name: outage }).waitFor();
    expect((await verbs.run("status")).stdout).toMatch(
      new RegExp(`^degraded: ${outage}\n.*\nserver 1 is out of service`),
    );
  });
});

describe("with TLS", () => {
  let pki: Pki;
  let origin: string;
  /** The browser does not know the test's authority. */
  const trusting = { ignoreHTTPSErrors: true };

  beforeAll(async () => {
    pki = await Pki.create();
    const config = { tls: await pki.issue("peer/1"), auth: { keySet: pki.keySet } };
    const cluster = await RealCluster.start(1, config, { tls: await pki.issue("reader/probe") });
    origin = `https://${there(cluster.servers[0]).http}`;
  });

  afterAll(() => pki.remove());

  test("a client certificate signs in without a question", async () => {
    const { cert, key } = await pki.issue("reader/alice");
    const clientCertificates = [{ origin, cert: readFileSync(cert), key: readFileSync(key) }];
    const page = await open(origin, { ...trusting, clientCertificates });
    await page.getByRole("heading", { name: /^Healthy/ }).waitFor();
    await page.getByText("No keyspace yet").waitFor();
    expect(await page.getByLabel("Bearer token").count()).toBe(0);
  });

  test("a token signs in after a wrong one, and the view stays", async () => {
    const page = await open(`${origin}/#page=servers`, trusting);
    const signIn = async (token: string): Promise<void> => {
      await page.getByLabel("Bearer token").fill(token);
      const reloaded = page.waitForEvent("load");
      await page.getByRole("button", { name: "Sign in" }).click();
      await reloaded;
    };
    await signIn(await pki.token({ aud: "another service" }));
    await page.getByLabel("Bearer token").waitFor();
    expect(await page.locator(".verdict").count()).toBe(0);
    await signIn(await pki.token());
    await page.getByRole("heading", { name: /^Healthy/ }).waitFor();
    await page.getByText("Raft groups").waitFor();
    expect(await page.getByRole("alert").count()).toBe(0);
  });
});
