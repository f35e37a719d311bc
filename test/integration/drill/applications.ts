// What uses the cluster during a drill, all with default options: three replicated nodes, two
// workers, a router, a busy client and an idle one. Each keeps the endpoints of its own start.
import type * as library from "../../../src/index.ts";
import { type Build, moduleOf, scriptPath } from "../../kit/processes/builds.ts";
import type { Running } from "../../kit/processes/child.ts";
import { pace, until, untilMore, WAIT_MS } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import type { Servers } from "./servers.ts";
import { type Site, type TlsFiles, type TlsStage, tlsVariables } from "./site.ts";

const OWNERS = { s1: 101, s2: 102, s3: 103, w1: 104, w2: 105 } as const;
type OwnerId = keyof typeof OWNERS;
const OWNER_IDS = Object.keys(OWNERS) as OwnerId[];
export const ROUTER = 106;
const CLIENTS = 107;
const KEYS = Array.from({ length: 16 }, (_, at) => `key-${at}`);
const LOOKUP = { keyspace: "notes", key: Buffer.from("apple"), hashKey: true };

export class Applications {
  /** These two apply to each process at its next start. */
  build: Build;
  tls: TlsStage;
  readonly #site: Site;
  readonly #servers: Servers;
  readonly #owners = new Map<OwnerId, Running>();
  readonly #faults: string[] = [];
  /** The last acknowledged count of each key. */
  readonly #counts = new Map<string, number>();
  #router: Running | undefined;
  #clients: { readonly idle: library.Cadastre; readonly notes: library.Routes } | undefined;
  #stopClients: () => Promise<void> = () => Promise.resolve();
  #writes = 0;
  #keyspaces = 0;

  constructor(site: Site, servers: Servers, build: Build, tls: TlsStage) {
    this.#site = site;
    this.#servers = servers;
    this.build = build;
    this.tls = tls;
  }

  owner(id: OwnerId): Running {
    return there(this.#owners.get(id));
  }

  async start(): Promise<void> {
    const cadastre = await this.#connect(this.#servers.endpoints);
    await cadastre.ensureKeyspace("notes", { partitions: 6, replicas: 3, minInSync: 2 });
    await cadastre.ensureKeyspace("jobs", { partitions: 4, data: "shared" });
    await cadastre.close();
    await Promise.all([...OWNER_IDS.map((id) => this.#startOwner(id)), this.#startRouter()]);
    await this.#untilCanStop("s1");
    await this.#startClients();
  }

  /** Restarts one process at a time. The only router's clients restart with it. */
  async restartEach(): Promise<void> {
    await this.#stopClients();
    await this.#router?.stop("SIGTERM");
    await this.#startRouter();
    await this.#startClients();
    for (const id of OWNER_IDS) {
      if (isStore(id)) await this.#untilCanStop(id);
      await this.owner(id).stop("SIGTERM");
      await this.#startOwner(id);
    }
  }

  /** Restarts the clients, of which those that call the servers then present this token. */
  async useToken(tokenFile: string): Promise<void> {
    await this.#stopClients();
    await this.#startClients(tokenFile);
  }

  async kill(): Promise<void> {
    await this.#stopClients();
    for (const running of [...this.#owners.values(), this.#router]) await running?.stop("SIGKILL");
  }

  /** Reads every key back, wakes the idle client, and returns the faults since the last call. */
  async takeFaults(): Promise<string[]> {
    const { idle, notes } = there(this.#clients);
    await untilMore(KEYS.length, "writes", () => this.#writes);
    await this.#attempt("the idle client's lookup", () => idle.client.directory.lookup(LOOKUP));
    for (const [key, count] of this.#counts) {
      await this.#attempt(`a read of ${key}`, async () => {
        const read = await countOf(notes, key, "GET");
        if (read < count) this.#faults.push(`lost write: ${key} is ${read}, and was ${count}`);
      });
    }
    return this.#faults.splice(0);
  }

  /** Counts a failure of the request as a fault. */
  async #attempt(what: string, request: () => Promise<unknown>): Promise<void> {
    await request().catch((error: unknown) => {
      this.#faults.push(`failed request: ${what} at ${new Date().toISOString()}: ${String(error)}`);
    });
  }

  #untilCanStop(id: OwnerId): Promise<void> {
    const agrees = async () =>
      (await this.#servers.status()).verdict === "healthy" &&
      (await this.#servers.type(`node can-stop ${id}`)).child.exitCode === 0;
    return until(agrees, `node ${id} can stop`, WAIT_MS);
  }

  async #tlsOf(machine: number, name: string, role: string): Promise<TlsFiles | undefined> {
    if (this.tls === "off") return undefined;
    const files = await this.#site.tlsFiles(machine, name, role);
    return { ...files, ...(this.tls !== "require" && { mode: this.tls }) };
  }

  async #connect(endpoints: string, tokenFile?: string): Promise<library.Cadastre> {
    const files = await this.#tlsOf(CLIENTS, "clients", "operator");
    const tls = files && tokenFile !== undefined ? { ca: files.ca, tokenFile } : files;
    return moduleOf<typeof library>(this.build, "index.js").connect(endpoints, tls && { tls });
  }

  async #startOwner(id: OwnerId): Promise<void> {
    const machine = OWNERS[id];
    const tls = await this.#tlsOf(machine, id, "node");
    const DRILL = JSON.stringify({
      root: this.build.root,
      endpoints: this.#servers.endpoints,
      tls,
    });
    const line = `${id} /var/lib/node${isStore(id) ? ` 10.0.0.${machine}:8000` : ""}`;
    const program = [process.execPath, scriptPath("drill/owner.mjs")];
    const running = this.#site.start(machine, program, line, { DRILL });
    this.#owners.set(id, running);
    running.child.stdout?.on("data", (text: string) => {
      this.#faults.push(...(text.match(/(?<=^FAULT ).*/gm) ?? []));
    });
    running.child.on("exit", (code) => {
      if (!running.child.killed) this.#faults.push(`stopped: ${id} exited with ${code}`);
    });
    await running.says("has joined");
  }

  async #startRouter(): Promise<void> {
    const tls = await this.#tlsOf(ROUTER, "router-1", "router");
    const env = { ...(tls && tlsVariables(tls)), CADASTRE_ENDPOINTS: this.#servers.endpoints };
    const mode = tls && this.tls !== "require" ? ` --tls-mode ${this.tls}` : "";
    const line = `router --listen 10.0.0.${ROUTER}:7700 --http 10.0.0.${ROUTER}:7702${mode}`;
    this.#router = this.#site.cadastre(ROUTER, line, env, this.build.binary);
    await this.#router.says(":7700");
  }

  async #startClients(tokenFile?: string): Promise<void> {
    const busy = await this.#connect(this.#servers.endpoints, tokenFile);
    const idle = await this.#connect(this.#servers.endpoints, tokenFile);
    const routed = await this.#connect(this.#site.address(ROUTER, 7700));
    const notes = await busy.routes("notes");
    await idle.client.directory.lookup(LOOKUP);
    this.#clients = { idle, notes };
    const stop = new AbortController();
    const repeat = async (what: string, everyMs: number, request: () => Promise<unknown>) => {
      while (!stop.signal.aborted) await Promise.all([this.#attempt(what, request), pace(everyMs)]);
    };
    // Routed requests do not pass through the servers, so the others show what those answer.
    const loops = [
      repeat("a routed write", 100, () => this.#increment(notes)),
      repeat("a lookup", 250, () => busy.client.directory.lookup(LOOKUP)),
      repeat("a lookup at the router", 500, () => routed.client.directory.lookup(LOOKUP)),
      repeat("a new keyspace", 1_000, () =>
        busy.ensureKeyspace(`made-${this.#keyspaces++}`, { kind: "range", placement: "manual" }),
      ),
    ];
    this.#stopClients = this.#site.cleanups.add(async () => {
      stop.abort();
      await Promise.all(loops);
      await Promise.all([busy.close(), idle.close(), routed.close()]);
    });
  }

  async #increment(notes: library.Routes): Promise<void> {
    const key = there(KEYS[this.#writes % KEYS.length]);
    const [before, count] = [this.#counts.get(key) ?? 0, await countOf(notes, key, "POST")];
    if (count !== before + 1) this.#faults.push(`wrong count: ${key} went ${before} to ${count}`);
    this.#counts.set(key, count);
    this.#writes++;
  }
}

function isStore(id: OwnerId): boolean {
  return id.startsWith("s");
}

async function countOf(notes: library.Routes, key: string, method: string): Promise<number> {
  const response = await notes.fetch(key, { method });
  const text = await response.text();
  if (!response.ok) throw new Error(`status ${response.status}: ${text}`);
  return Number(text);
}
