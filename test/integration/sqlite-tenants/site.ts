// A real cluster with instances of docs/examples/sqlite-tenants, and callers that write to them.
import { mkdirSync, readdirSync } from "node:fs";
import path from "node:path";
import { expect, onTestFinished } from "vitest";
import { there } from "../../kit/there.ts";
import { ROOT } from "../../kit/processes/builds.ts";
import { type Running, startProgram } from "../../kit/processes/child.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freePorts } from "../../kit/processes/ports.ts";
import { pace, until, untilMore, WAIT_MS } from "../../kit/processes/waiting.ts";
import { type Answer, call } from "../sidecar-load/callers.ts";

const SERVER = path.join(ROOT, "docs/examples/sqlite-tenants/server.mjs");
const STEPS = new URL("steps.mjs", import.meta.url).href;
/** A caller gives up on an attempt after this time, because the owner may be frozen. */
const ATTEMPT_MS = 3_000;

export interface Instance extends Running {
  readonly id: string;
  readonly origin: string;
  /** Arms a hold at the next step that matches (see steps.mjs). */
  readonly holdAt: (step: RegExp) => Promise<Hold>;
  readonly localFiles: () => string[];
}

export interface Hold {
  readonly reached: () => Promise<void>;
  readonly resume: () => void;
}

export class Site {
  readonly shared: string;
  /** The instances that callers use. */
  readonly fronts = new Set<Instance>();
  /** Each tenant's acknowledged notes, in order. */
  readonly notes = new Map<string, string[]>();
  readonly #cluster: RealCluster;
  readonly #folder = freshFolder();
  readonly #writers: Promise<void>[] = [];
  #isWriting = true;
  #isOver = false;
  #turn = 0;

  private constructor(cluster: RealCluster) {
    this.#cluster = cluster;
    this.shared = path.join(this.#folder, "shared");
    mkdirSync(this.shared);
    onTestFinished(() => void (this.#isOver = true));
  }

  static async start(keyspaceFlags: string): Promise<Site> {
    const site = new Site(await RealCluster.start(1));
    await site.createKeyspace(keyspaceFlags);
    return site;
  }

  run(line: string): Promise<string> {
    return this.#cluster.inProcessVerbs.must(line);
  }

  async createKeyspace(flags: string): Promise<void> {
    await this.run(`keyspace create notes --kind hash --data shared --placement auto ${flags}`);
  }

  async startInstance(env: Record<string, string> = {}): Promise<Instance> {
    const port = String(there((await freePorts(1))[0]));
    const running = startProgram(process.execPath, ["--import", STEPS, SERVER, port, "shared"], {
      cwd: this.#folder,
      env: { CADASTRE_ENDPOINTS: this.#cluster.endpoints.join(), ...env },
      ipc: true,
    });
    const id = `sqlite-${port}`;
    onTestFinished(async ({ task }) => {
      await running.stop("SIGKILL");
      if (task.result?.state === "fail") process.stdout.write(`${id}:\n${running.output()}`);
    });
    await running.says("is ready");
    const instance: Instance = {
      ...running,
      id,
      origin: `http://127.0.0.1:${port}`,
      localFiles: () => readdirSync(path.join(this.#folder, `${id}.local`)),
      holdAt: async ({ source }) => {
        running.child.send({ holdAt: source });
        await running.says(`will hold at ${source}`);
        return {
          reached: () => running.says(`is held at ${source}`),
          resume: () => void (running.isRunning() && running.child.send({})),
        };
      },
    };
    this.fronts.add(instance);
    return instance;
  }

  /** Also waits until the planner has heard that the instance prepares its ranges. */
  async startSuccessor(): Promise<Instance> {
    const instance = await this.startInstance();
    await instance.says("has reported its incoming listener");
    return instance;
  }

  async stop(instance: Instance, signal: NodeJS.Signals): Promise<unknown> {
    this.fronts.delete(instance);
    return (await instance.stop(signal)).code;
  }

  /** One attempt. A note's text is also its operation id. */
  post({ origin }: Instance, tenant: string, note: string, timeoutMs = WAIT_MS): Promise<Answer> {
    const headers = { "cadastre-operation": note };
    const options = { method: "POST", headers, signal: AbortSignal.timeout(timeoutMs) };
    return call(`${origin}/tenants/${tenant}/notes`, options, note);
  }

  /** Adds notes one by one, and repeats each until it is acknowledged. */
  async write(tenant: string, count: number): Promise<void> {
    const notes = this.notes.get(tenant) ?? [];
    this.notes.set(tenant, notes);
    for (const goal = notes.length + count; notes.length < goal;) {
      const note = `${tenant}-${notes.length + 1}`;
      const isAcknowledged = async (): Promise<boolean> =>
        this.#isOver ||
        (await this.post(this.#front(), tenant, note, ATTEMPT_MS)).outcome === "201";
      await until(isAcknowledged, `${note} is acknowledged`, WAIT_MS);
      notes.push(note);
    }
  }

  /** Starts one steady writer for each tenant, and waits until all of them exist. */
  async keepWriting(count: number): Promise<void> {
    const tenants = Array.from({ length: count }, (_, at) => `steady${at}`);
    await Promise.all(tenants.map((tenant) => this.write(tenant, 3)));
    const keepOn = async (tenant: string): Promise<void> => {
      while (this.#isWriting && !this.#isOver) await this.write(tenant, 1).then(() => pace(20));
    };
    this.#writers.push(...tenants.map(keepOn));
  }

  get acknowledgedCount(): number {
    return [...this.notes.values()].reduce((sum, { length }) => sum + length, 0);
  }

  moreWrites(): Promise<void> {
    return untilMore(20, "writes", () => this.acknowledgedCount);
  }

  async read(tenant: string): Promise<unknown> {
    let answer: Answer | undefined;
    const isAnswered = async (): Promise<boolean> => {
      answer = await call(`${this.#front().origin}/tenants/${tenant}/notes`);
      return answer.outcome === "200";
    };
    await until(isAnswered, `${tenant} can be read`, WAIT_MS);
    return JSON.parse(there(answer).body);
  }

  /** Checks the running owners, and then a new instance that has only the shared folder. */
  async expectEveryNoteOnce(): Promise<void> {
    this.#isWriting = false;
    await Promise.all(this.#writers);
    const check = async (): Promise<void> => {
      for (const [tenant, notes] of this.notes) expect(await this.read(tenant)).toEqual(notes);
    };
    await check();
    await Promise.all([...this.fronts].map((instance) => this.stop(instance, "SIGKILL")));
    await this.startInstance();
    await check();
  }

  #front(): Instance {
    return there([...this.fronts][this.#turn++ % this.fronts.size]);
  }
}

/** The sums of an instance's `acquired` lines. */
export function acquiredBy({ stdout }: Instance): { tenants: number; prepared: number } {
  const lines = [...stdout().matchAll(/^acquired \S+ (\d+) tenants, (\d+) prepared$/gm)];
  const sumOf = (group: number) => lines.reduce((sum, line) => sum + Number(line[group]), 0);
  return { tenants: sumOf(1), prepared: sumOf(2) };
}

/** One range on `owner` under steady writes, and an idle `successor`. */
export async function startPair(flags = "", ownersEnv: Record<string, string> = {}) {
  const site = await Site.start(`--partitions 1 ${flags}`.trim());
  const owner = await site.startInstance(ownersEnv);
  await site.keepWriting(3);
  const successor = await site.startSuccessor();
  return { site, owner, successor, drain: () => site.run(`node drain ${owner.id}`) };
}

export type Pair = Awaited<ReturnType<typeof startPair>>;

/** Begins the hand-over, and holds the successor with copies that the owner has written past. */
export async function prepare({ drain, site, successor }: Pair): Promise<Hold> {
  const hold = await successor.holdAt(/^incoming ends/);
  await drain();
  await hold.reached();
  await site.moreWrites();
  return hold;
}
