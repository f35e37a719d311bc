// Runs a history on four nodes with default settings, in virtual time, and judges every key after
// each step. In the end every node runs, and an operator who follows the verdict must get back to a
// healthy cluster.
import { namespaceOf } from "../../../../../src/index.ts";
import { MemoryNodeData } from "../../../../../src/testing/memory/memory-node-data.ts";
import { cadastreOf } from "../../../../kit/virtual/clients.ts";
import { type RecordedStore, textOf } from "../../../../library/replication/world.ts";
import { type Image, KEYS, Site, UNSERVED } from "../site.ts";
import { Oracle } from "./oracle.ts";
import { type History, historyToText, NODE_IDS, type Step, type Verb } from "./steps.ts";

/** The default lease, and a little more. */
const LEASE_MS = 11_000;
/** A running node has logged the position of a write after this long. */
const LOGGED_MS = 8_000;
/** A key may be unserved for this long while the verdict says nothing of it, as in a failover. */
const SILENT_MS = 45_000;
/** In real time. A history takes seconds, but one that fails is run many times to shorten it. */
export const MINIMIZING_MS = 600_000;
const RECOVERY_ROUNDS = 12;
const LOSS_COMMAND =
  /`cadastre (node re-onboard \w[^`]*|[^`]* --(?:accept-data-loss|overrule)[^`]*)`/g;

type Log = (line: string) => void;

interface Backup {
  readonly bytes: Uint8Array;
  readonly knownDeletionCount: number;
}

class HistoryRun {
  readonly #site = new Site();
  readonly #oracle = new Oracle((key) => this.#holdingsOf(key));
  readonly #replicas: number;
  readonly #log: Log;
  /** The nodes whose supervisors run. */
  readonly #started = new Set<string>();
  /** By node: its process that has joined, and since when the test has seen that one. */
  readonly #joined = new Map<string, { readonly node: unknown; readonly sinceMs: number }>();
  readonly #images = new Map<string, { readonly image: Image; readonly atMs: number }>();
  readonly #backups: Backup[] = [];
  readonly #namespaces = new Set<string>();
  #generation = 0;
  #writeCount = 0;
  #values: readonly string[] = [];

  readonly #verbs: Readonly<Record<Verb, (first: string, second: string) => Promise<unknown>>> = {
    write: () => this.#write(),
    wait: (seconds) => this.#site.pass(1_000 * Number(seconds)),
    crash: (id) => this.#kill(id),
    stop: (id) => this.#stop(id),
    start: async (id) => this.#start(id),
    move: (key, id) =>
      this.#cli(`move start ${key} --keyspace kv --to ${id} --wait --abort-after 20s`),
    image: async (id) => this.#saveImage(id),
    revert: async (id) => {
      const { atMs, image } = this.#images.get(id) ?? {};
      if (image !== undefined) await this.#swap(id, atMs, image, true);
    },
    wipe: (id) => this.#swap(id, 0, undefined, false),
    replace: (id) => this.#swap(id, 0, undefined, true),
    create: () => this.#create(),
    delete: () => this.#delete(false),
    purge: () => this.#delete(true),
    backup: async () => {
      const { knownDeletionCount } = this.#oracle;
      this.#backups.push({ bytes: await this.#site.backup(), knownDeletionCount });
    },
    restore: async (at) => {
      const backup = this.#backups[Number(at)] ?? this.#backups.at(-1);
      if (backup !== undefined) await this.#beginGeneration(backup);
    },
    rebuild: () => this.#beginGeneration(),
    accept: () => this.#accept(),
  };

  constructor(replicas: number, log: Log) {
    this.#replicas = replicas;
    this.#log = log;
  }

  async begin(): Promise<void> {
    const site = this.#site;
    for (const id of NODE_IDS) this.#start(id);
    await site.pass(2_000);
    await this.#create();
    await site.until(async () => NODE_IDS.every((id) => site.served(id) > 0), 180_000);
    await site.untilHealthy();
    for (const step of [["wait", "1"], ["write"], ["wait", "10"]] as const) await this.take(step);
  }

  async take([verb, first = "", second = ""]: Step): Promise<void> {
    this.#log(`${(this.#nowMs / 1_000).toFixed(1)} s: ${verb} ${first} ${second}`);
    await this.#verbs[verb](first, second);
    await this.#check();
  }

  /** The operator starts every node, and accepts a loss only where no other remedy is left. */
  async recover(): Promise<void> {
    for (const id of NODE_IDS) this.#start(id);
    for (let round = 0; round < RECOVERY_ROUNDS; round++) {
      if (!(await this.#exists())) await this.take(["create"]);
      await this.take(["wait", round === 0 ? "15" : "40"]);
      const { problems, verdict } = await this.#site.verdict();
      if (verdict === "healthy" && !this.#values.includes(UNSERVED)) {
        await this.take(["write"]);
        return this.take(["wait", "15"]);
      }
      const asksForRebuild = problems.some(({ remedy }) => remedy.includes("cluster rebuild"));
      if (round > 0) await this.#removeLostMachines(round > 2);
      // A rebuild cannot help twice.
      if (round > 0) await this.take([asksForRebuild && round % 4 === 1 ? "rebuild" : "accept"]);
    }
    throw new Error("the remedies of the verdict have not led back to a healthy cluster");
  }

  async describe(): Promise<string[]> {
    const { problems, verdict } = await this.#site.verdict();
    return [
      `the verdict is ${verdict}`,
      ...NODE_IDS.map((id) => {
        const values = KEYS.map((key) => this.#holdingsOf(key).get(id)?.join("+") || "-");
        return `the store of ${id} has ${values.join(" ")}`;
      }),
      ...problems.map(({ cause, remedy, summary }) => `${summary}: ${cause}; ${remedy}`),
      ...[...new Set(this.#site.said)].slice(-6),
    ];
  }

  end(): Promise<void> {
    return this.#site.kill();
  }

  get #nowMs(): number {
    return this.#site.cluster.clock.nowMs();
  }

  /** Every key has a value that the oracle allows, or the verdict says why it is not served. */
  async #check(): Promise<void> {
    for (const startMs = this.#nowMs; ; await this.#site.pass(2_000)) {
      this.#observeNodes();
      this.#values = await this.#site.readAll();
      const misfits = this.#oracle.judge(this.#values);
      if (misfits.length > 0) throw new Error(`wrong values: ${misfits.join("; ")}`);
      const unserved = this.#unservedKeys;
      if (unserved.length === 0 || !(await this.#exists())) return;
      const { kinds, problems } = await this.#site.verdict();
      this.#log(`  ${unserved.length} keys are not served: ${kinds.join(", ")}`);
      if (problems.some(({ kind, severity }) => severity === "critical" || kind === "keyspaceIdle"))
        return;
      if (this.#nowMs > startMs + SILENT_MS)
        throw new Error(`not served, and no critical problem says so: ${unserved.join(", ")}`);
    }
  }

  get #unservedKeys(): string[] {
    return KEYS.filter((_, at) => this.#values[at] === UNSERVED);
  }

  #observeNodes(): void {
    for (const id of NODE_IDS) {
      const node = this.#site.node(id);
      for (const range of node?.ranges() ?? []) this.#namespaces.add(namespaceOf(range));
      const known = this.#joined.get(id);
      if (node === undefined) this.#joined.delete(id);
      else if (known?.node !== node) this.#joined.set(id, { node, sinceMs: this.#nowMs });
      else if (known.sinceMs <= this.#nowMs - LOGGED_MS)
        this.#oracle.noteLogged(id, this.#nowMs - LOGGED_MS);
    }
  }

  #holdingsOf(key: string): Map<string, string[]> {
    const valuesIn = (store: RecordedStore): string[] =>
      [...this.#namespaces]
        .flatMap((namespace) => [...store.entries(namespace)])
        // A stored key begins with its position, which has eight bytes.
        .filter((entry) => textOf(entry.key.subarray(8)) === key)
        .map(({ value }) => textOf(value));
    return new Map([...this.#site.stores].map(([id, store]) => [id, valuesIn(store)]));
  }

  get #runningIds(): string[] {
    return NODE_IDS.filter((id) => this.#site.node(id) !== undefined);
  }

  async #cli(line: string): Promise<boolean> {
    const { exitCode, stderr, stdout } = await this.#site.cli(line);
    this.#log(`  cadastre ${line}: ${`${stdout}${stderr}`.trim().replaceAll("\n", " ")}`);
    return exitCode === 0;
  }

  async #exists(): Promise<boolean> {
    const { keyspaces } = await this.#site.call((client) => client.keyspaces.listKeyspaces({}));
    return keyspaces.some(({ name }) => name === "kv");
  }

  async #write(): Promise<void> {
    // Until all keys are served, the oracle cannot tell which keyspace a write would go to.
    if (this.#oracle.mayRevive && this.#values.includes(UNSERVED)) return;
    const value = `v${++this.#writeCount}`;
    const outcomes = await this.#site.tryWrites(value);
    this.#oracle.noteWrite(value, outcomes, this.#nowMs);
    this.#log(`  ${outcomes.filter((one) => one === value).length} keys have taken ${value}`);
  }

  #start(id: string): void {
    if (!this.#started.has(id)) this.#site.start(id, {}, { ensures: false });
    this.#started.add(id);
  }

  async #kill(id: string): Promise<void> {
    if (this.#started.delete(id)) await this.#site.kill([id]);
  }

  async #stop(id: string): Promise<void> {
    const node = this.#site.node(id);
    if (node !== undefined) await this.#site.run(node.leave());
    await this.#kill(id);
  }

  #saveImage(id: string): void {
    const directories = new MemoryNodeData();
    directories.replace(id, this.#site.directories);
    const stores = new Map([[id, this.#site.stores.get(id)?.image() as RecordedStore]]);
    this.#images.set(id, { image: { disks: [], directories, stores }, atMs: this.#nowMs });
  }

  async #swap(
    id: string,
    imageMs = 0,
    image: Image | undefined,
    withDirectory: boolean,
  ): Promise<void> {
    await this.#kill(id);
    this.#oracle.noteSwap(id, imageMs, () => {
      this.#site.putStore(id, image);
      if (withDirectory) this.#site.putDirectory(id, image);
    });
    this.#start(id);
  }

  async #create(): Promise<void> {
    if (await this.#exists()) return;
    const terms = { partitions: 4, data: "local", replicas: this.#replicas } as const;
    const { clock } = this.#site.cluster;
    await this.#site.call((client) => cadastreOf(client, clock).ensureKeyspace("kv", terms));
    this.#oracle.noteCreation();
  }

  async #delete(isPurge: boolean): Promise<void> {
    const hasData = (id: string): boolean =>
      this.#site.served(id) > 0 && KEYS.some((key) => this.#holdingsOf(key).get(id)?.length !== 0);
    const erasedOn = isPurge ? this.#runningIds.filter((id) => hasData(id)) : undefined;
    if (!(await this.#cli(`keyspace delete kv --yes --force${isPurge ? " --purge-data" : ""}`)))
      return;
    await this.#site.pass(5_000);
    this.#oracle.noteDeletion(this.#nowMs, erasedOn);
  }

  /** The servers are lost. The operator names every node, and the application its keyspace. */
  async #beginGeneration(backup?: Backup): Promise<void> {
    const [site, generation] = [this.#site, ++this.#generation];
    const { cluster } = site;
    if (backup === undefined) await site.rebuild(NODE_IDS, { generation });
    else await site.restore(backup.bytes, { generation, waitForNodes: NODE_IDS });
    // The operator states that the old owners have stopped, so their leases must run out first.
    const disks = cluster.ids.map((id) => [id, cluster.disk(id)] as const);
    for (const [id] of disks) cluster.crash(id);
    await site.pass(LEASE_MS);
    for (const [id, disk] of disks) cluster.startFrom(id, disk);
    this.#joined.clear();
    this.#oracle.noteGeneration(backup?.knownDeletionCount ?? 0);
    await site.pass(3_000);
    if (this.#oracle.hasKeyspace) await this.#create();
  }

  async #accept(): Promise<void> {
    const { problems } = await this.#site.verdict();
    const offered = problems.flatMap(({ remedy }) => [...remedy.matchAll(LOSS_COMMAND)]);
    const commands = new Set(offered.map(([, line = ""]) => line));
    // This remedy leaves the choice of the node to the operator.
    if (problems.some(({ remedy }) => remedy.includes("`cadastre node re-onboard`"))) {
      const { ranges } = await this.#site.call((client) =>
        client.directory.listRanges({ keyspace: "kv" }),
      );
      const rangeId = ranges.find(({ descriptor }) => !descriptor.owner)?.descriptor.rangeId;
      commands.add(`node re-onboard ${this.#runningIds[0]} --range ${rangeId}`);
    }
    for (const command of commands) await this.#acceptWith(command);
  }

  async #acceptWith(command: string): Promise<void> {
    if (command.includes("--overrule")) this.#oracle.noteOverruling();
    else this.#oracle.noteAcceptance(this.#unservedKeys, this.#runningIds);
    const needsYes = command.startsWith("node ") && !command.includes("--yes");
    await this.#cli(needsYes ? `${command} --yes` : command);
  }

  /** A node on a new machine cannot join while its id is bound to the old one. */
  async #removeLostMachines(acceptsLoss: boolean): Promise<void> {
    for (const id of NODE_IDS.filter((one) => !this.#runningIds.includes(one))) {
      if ((await this.#cli(`node remove ${id}`)) || !acceptsLoss) continue;
      await this.#acceptWith(`node remove ${id} --accept-data-loss`);
    }
  }
}

/** Returns what went wrong, as lines of which the first is the finding. Empty: nothing did. */
export async function runHistory(history: History, log: Log = () => {}): Promise<string[]> {
  const run = new HistoryRun(history.replicas, log);
  try {
    await run.begin();
    for (const step of history.steps) await run.take(step);
    await run.recover();
    return [];
  } catch (error) {
    return [error instanceof Error ? error.message : String(error), ...(await run.describe())];
  } finally {
    await run.end();
  }
}

/** Leaves steps out while a finding of the same kind remains. */
async function minimize(history: History, finding: string): Promise<History> {
  const kindOf = (text = ""): string | undefined => text.split(":")[0];
  let { steps } = history;
  for (let size = Math.ceil(steps.length / 4); size > 0; size >>= 1) {
    for (let at = steps.length - size; at >= 0; at -= size) {
      const fewer = steps.toSpliced(at, size);
      const [other] = await runHistory({ ...history, steps: fewer });
      if (kindOf(other) === kindOf(finding)) steps = fewer;
    }
  }
  return { ...history, steps };
}

/** Throws if the history fails, with the shortest one found that fails alike, step by step. */
export async function checkHistory(history: History): Promise<void> {
  const [finding] = await runHistory(history);
  if (finding === undefined) return;
  const shortest = await minimize(history, finding);
  const lines = [finding, `HISTORY="${historyToText(shortest)}"`];
  const found = await runHistory(shortest, (line) => lines.push(line));
  throw new Error([...lines, ...found].join("\n"));
}
