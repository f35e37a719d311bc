/**
 * What the directory is asked when the one owner of all hot ranges is in trouble: first overloaded
 * for longer than its lease, then killed. Clients, storage nodes and the router are real processes;
 * the store behind the nodes is played here, and so is the operator who names a successor.
 *
 * The clients fill two cores. If that keeps the node overloaded for 90 s, the scenario fails.
 */

import { fork } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { expectedOf } from "../../../src/library/client/expected-range.ts";
import { failed, ok, refusal } from "../../../src/library/client/index.ts";
import { serveKeyValue } from "../../../src/cli/demo/wire.ts";
import { ITEMS_MAX } from "../../../src/common/wire/limits.ts";
import { SUBJECT } from "../clusters/subject.ts";
import type { Running } from "../../kit/processes/child.ts";
import { temporaryFolder } from "../../kit/processes/cleanups.ts";
import { demoNode, NodeGroup } from "../../kit/processes/nodes.ts";
import { freePorts } from "../../kit/processes/ports.ts";
import { Verbs } from "../../kit/processes/verbs.ts";
import { delay, eventually } from "../../kit/processes/waiting.ts";
import type { Bench, Finding, Scenario } from "../bench.ts";
import { chunks, listRanges } from "../writes/grant-pool.ts";
import { SHARD } from "../clusters/our-cluster.ts";
import { atMost, type RowHead, overRounds } from "../report/results.ts";
import { type HerdCount, type HerdOrder, hotKey, KEYSPACE } from "./herd-plan.ts";

const HERD = fileURLToPath(new URL("herd.ts", import.meta.url));
const PROCESSES = 2;
const PATIENCE_MS = 90_000;

/** Without a watch or a router each client must itself be told of each range that it uses. */
const FORMS = [
  { feed: "watch", rangesEach: 5, how: "caches fed by watches" },
  { feed: "router", rangesEach: 5, how: "caches on demand behind a router" },
  { feed: "direct", rangesEach: 1, how: "caches on demand at the servers" },
] as const;
type Form = (typeof FORMS)[number];

export const stampede: Scenario = {
  name: "stampede",
  rows: FORMS.flatMap(({ feed, how }): RowHead[] => [
    {
      name: `stampede-${feed}-overload`,
      what: `${how}, the owner overloaded: keys that the servers are asked for`,
      unit: "keys",
      floor: atMost(0),
    },
    {
      name: `stampede-${feed}-death`,
      what: `${how}, the owner killed: the same for each range that has changed`,
      unit: "keys",
      floor: atMost(2),
    },
  ]),
  run: async (bench) => new Stampede(bench, await freePorts(3)).run(),
};

class Stampede {
  readonly #bench: Bench;
  readonly #endpoints: readonly string[];
  readonly #nodes: NodeGroup;
  readonly #at: { readonly store: string; readonly router: string; readonly metrics: string };
  readonly #herds = Array.from({ length: PROCESSES }, () => fork(HERD));
  #isOverloaded = false;

  constructor(bench: Bench, ports: readonly number[]) {
    const [store = "", router = "", metrics = ""] = ports.map((port) => `127.0.0.1:${port}`);
    this.#bench = bench;
    this.#endpoints = bench.ours.endpoints;
    this.#at = { store, router, metrics };
    const { cleanups } = bench;
    const program = demoNode(["--store", store], { cleanups, keepsTail: true });
    this.#nodes = new NodeGroup(this.#endpoints, temporaryFolder("nodes", cleanups), program);
    for (const herd of this.#herds) bench.cleanups.add(() => void herd.kill("SIGKILL"));
  }

  async run(): Promise<readonly Finding[]> {
    await this.#prepare();
    let owner = await this.#nodes.start("first");
    await this.#grantAll("first");
    const findings: Finding[] = [];
    for (const form of FORMS) {
      const [next] = await Promise.all([this.#nodes.start(form.feed), this.#startClients(form)]);
      findings.push(await this.#overload(form, owner), await this.#kill(form, owner));
      for (const { note } of findings.slice(-2)) this.#bench.say(`stampede: ${form.feed}: ${note}`);
      owner = next;
    }
    return findings;
  }

  async #prepare(): Promise<void> {
    const { cleanups, ours, sizes } = this.#bench;
    const { keyspaces } = ours.client;
    await keyspaces.createKeyspace({
      name: KEYSPACE,
      kind: "range",
      hashFunction: undefined,
      leaseMode: "exclusive",
      dataKind: "shared",
      leaseDurationMs: sizes.ownerLeaseMs,
      renewIntervalMs: Math.floor(sizes.ownerLeaseMs / 3),
    });
    const splitKeys = Array.from({ length: sizes.nodes - 1 }, (_, at) => hotKey(at + 1));
    await keyspaces.defineRanges({ keyspace: KEYSPACE, splitKeys });
    const full = failed(refusal("OVERLOADED", "too much; wait", { retryAfterMs: sizes.settleMs }));
    const get = () => Promise.resolve(this.#isOverloaded ? full : ok(undefined));
    const store = await serveKeyValue({ get, put: () => Promise.resolve(full) }, this.#at.store);
    cleanups.add(() => store.forceShutdown());
    const verbs = new Verbs(SUBJECT.binary, this.#endpoints, { cleanups, keepsTail: true });
    const line = `router --listen ${this.#at.router} --http ${this.#at.metrics}`;
    await verbs.spawn(line).says("relaying", PATIENCE_MS);
  }

  /** Every request is refused, and once for a while not even that. */
  async #overload(form: Form, owner: Running): Promise<Finding> {
    const { measureMs, settleMs } = this.#bench.sizes;
    const before = await this.#count(form);
    this.#isOverloaded = true;
    await delay(measureMs);
    owner.child.kill("SIGSTOP");
    await delay(1.2 * settleMs);
    owner.child.kill("SIGCONT");
    await delay(2 * measureMs);
    this.#isOverloaded = false;
    await delay(3 * settleMs);
    return this.#finding(form, before, 1);
  }

  async #kill(form: Form, owner: Running): Promise<Finding> {
    const { nodes: clients } = this.#bench.sizes;
    const before = await this.#count(form);
    owner.child.kill("SIGKILL");
    const changed = await this.#grantAll(form.feed);
    await eventually("the successor serves every client", PATIENCE_MS, async () => {
      await delay(200);
      return (await this.#count(form)).served === clients || undefined;
    });
    return this.#finding(form, before, changed);
  }

  async #finding(form: Form, before: Count, per: number): Promise<Finding> {
    const { nodes } = this.#bench.sizes;
    const after = await this.#count(form);
    const rise = (name: keyof Count): number => after[name] - before[name];
    const note =
      `${nodes} clients in ${PROCESSES} processes, on ${form.rangesEach} of ${nodes} ranges;` +
      ` ${rise("refusals")} failed attempts, ${rise("lookups")} keys looked up,` +
      ` ${rise("atServers")} of them at the servers`;
    return { ours: overRounds([rise("atServers") / per]), peer: undefined, note };
  }

  async #count({ feed }: Form): Promise<Count> {
    const counts = await this.#order(() => ({ kind: "count", nodeId: feed }));
    const sum = (name: keyof HerdCount) => counts.reduce((all, one) => all + one[name], 0);
    const atServers = feed === "router" ? await this.#passedOn() : sum("lookups");
    return { lookups: sum("lookups"), refusals: sum("refusals"), served: sum("served"), atServers };
  }

  async #passedOn(): Promise<number> {
    const text = await (await fetch(`http://${this.#at.metrics}/metrics`)).text();
    const found = /^cadastre_router_lookups_total\{source="directory"\} (\d+)/m.exec(text);
    if (found === null) throw new Error("the router does not count its look-ups");
    return Number(found[1]);
  }

  async #startClients({ feed, rangesEach }: Form): Promise<void> {
    const { nodes: ranges, settleMs } = this.#bench.sizes;
    const endpoints = feed === "router" ? [this.#at.router] : this.#endpoints;
    const firstOf = (herd: number): number => Math.floor((herd * ranges) / PROCESSES);
    const all = { endpoints, feed, ranges, rangesEach: Math.min(rangesEach, ranges) };
    await this.#order((herd) => {
      const own = { first: firstOf(herd), clients: firstOf(herd + 1) - firstOf(herd) };
      return { kind: "start", plan: { ...all, ...own, thinkMs: 1.5 * settleMs } };
    });
  }

  #order(orderOf: (herd: number) => HerdOrder): Promise<readonly HerdCount[]> {
    const answers = this.#herds.map(async (herd, at) => {
      herd.send(orderOf(at));
      return (
        await once(herd, "message", { signal: AbortSignal.timeout(PATIENCE_MS) })
      )[0] as HerdCount;
    });
    return Promise.all(answers);
  }

  /** What has an owner changes hands when its lease ends. Answers how many ranges there are. */
  async #grantAll(nodeId: string): Promise<number> {
    const { client } = this.#bench.ours;
    const ranges = await listRanges(client, [KEYSPACE]);
    const all = ranges.map((one) => ({ ...expectedOf(one), nodeId, incarnation: undefined }));
    for (const items of chunks(all, ITEMS_MAX)) {
      await client.ownership.grant({ group: SHARD, items, onlyUnowned: false });
    }
    return ranges.length;
  }
}

interface Count extends HerdCount {
  readonly atServers: number;
}
