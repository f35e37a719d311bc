// The servers of a drill, configured and operated as docs/operate/deploy.md says.
import { expect } from "vitest";
import { Document } from "yaml";
import { BINARY } from "../../kit/processes/builds.ts";
import { outputOf, type Running } from "../../kit/processes/child.ts";
import { httpsGet } from "../../kit/processes/https.ts";
import { pace, until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { manualCommand, manualYaml } from "./manual.ts";
import { DESK, type Env, type Site, type TlsStage, tlsVariables } from "./site.ts";

/** Values by their dotted paths. `undefined` leaves the setting out of the file. */
export type Settings = Record<string, unknown>;

export interface Server {
  readonly id: number;
  /** The guide's file, on top of which `settings` are set. */
  readonly file: object;
  settings: Settings;
  machine: number;
  /** The first of its three ports. Default: 7400. */
  port?: number;
  tls: TlsStage;
  binary: string;
  env: Env;
  process?: Running;
}

export interface Status {
  readonly verdict: string;
  readonly clusterId: string;
  readonly clusterVersion: number;
  readonly canLose: number;
  readonly problems: readonly { readonly kind: string }[];
}

export const CONFIG_FILE = "/etc/cadastre/config.yaml";
const FIRST_FILE = manualYaml<{ cluster: { servers: object[] } }>("server: {id: 1");
const JOIN_FILE = manualYaml<object>("join: true");

export class Servers {
  members: Server[] = [];
  readonly #site: Site;

  constructor(site: Site) {
    this.#site = site;
  }

  get endpoints(): string {
    return this.members.map(({ machine, port = 7400 }) => this.#site.address(machine, port)).join();
  }

  httpAddress({ machine, port = 7400 }: Server): string {
    return this.#site.address(machine, port + 2);
  }

  get(id: number): Server {
    return there(this.members.find((server) => server.id === id));
  }

  /** Prepares a new cluster. Server N is on machine N. */
  plan(ids: readonly number[], common: Partial<Server> = {}): void {
    const list = listOf(ids.map((id) => ({ id, machine: id })));
    this.members = ids.map((id) => {
      const settings = { "cluster.servers": list, ...common.settings };
      const defaults = { file: FIRST_FILE, tls: "off", binary: BINARY, env: {} } as const;
      return { id, machine: id, ...defaults, ...common, settings };
    });
  }

  async startAll(): Promise<void> {
    for (const server of this.members) await this.start(server);
    for (const server of this.members) await this.untilReady(server);
  }

  /** Prepares a server that is to join. It lists itself and one current server. */
  async newcomer(id: number, machine: number = id): Promise<Server> {
    const known = there(this.members.at(-1));
    const [clusterId] =
      /\b[0-9a-f]{32}\b/.exec(await this.must(manualCommand("cluster mem"))) ?? [];
    const list = listOf([known, { id, machine }]);
    const settings = { "cluster.id": there(clusterId), "cluster.servers": list };
    const { binary, env, tls } = known;
    return { id, machine, file: JOIN_FILE, settings, binary, env, tls };
  }

  async add(id: number): Promise<void> {
    await this.#join(id, manualCommand("cluster add", { "10.0.0.4:7400": `10.0.0.${id}:7400` }));
  }

  async replace(oldId: number, id: number): Promise<void> {
    const own = { 2: oldId, "10.0.0.4:7400": `10.0.0.${id}:7400` };
    await this.#join(id, manualCommand("cluster replace", own));
    await this.#retire(oldId);
  }

  async remove(id: number): Promise<void> {
    await this.must(manualCommand("cluster remove", { 2: id }));
    await this.#retire(id);
  }

  /** Restarts the servers one at a time. `edit` runs while a server is down. */
  async restartEach(edit: (server: Server) => unknown): Promise<void> {
    for (const server of this.members) {
      await this.stop(server);
      await edit(server);
      await this.start(server);
      await this.untilReady(server);
    }
  }

  /** Changes settings by a rolling restart. */
  set(settings: Settings): Promise<void> {
    return this.restartEach((server) => Object.assign(server.settings, settings));
  }

  async writeConfig({ file, id, machine, settings, tls }: Server): Promise<void> {
    const config = new Document(file);
    const all: Settings = { "server.id": id };
    if (tls !== "off") {
      const { ca, cert, key } = await this.#site.tlsFiles(machine, `server-${id}`, "peer");
      Object.assign(all, { "tls.ca": ca, "tls.cert": cert, "tls.key": key });
      if (tls !== "require") all["tls.mode"] = tls;
    }
    for (const [name, value] of Object.entries({ ...all, ...settings })) {
      const at = name.split(".");
      if (value !== undefined) config.setIn(at, value);
      else if (config.hasIn(at)) config.deleteIn(at);
    }
    this.#site.write(machine, CONFIG_FILE, this.#site.translate(machine, String(config)));
  }

  async start(server: Server): Promise<Running> {
    await this.writeConfig(server);
    const { binary, env, machine } = server;
    // The file has the TLS settings, because drills begin without TLS or with an older release.
    const line = manualCommand("serve").replace(/ --credentials \S+/, "");
    return (server.process = this.#site.cadastre(machine, line, env, binary));
  }

  async stop({ id, process }: Server): Promise<void> {
    expect((await there(process).stop("SIGTERM")).code, `the exit of server ${id}`).toBe(0);
  }

  async untilReady(server: Server): Promise<void> {
    const { id, process, tls } = server;
    const at = `${this.httpAddress(server)}/readyz`;
    const files = tls === "off" ? undefined : await this.#site.tlsFiles(DESK, "admin", "admin");
    const isReady = async (): Promise<boolean> => {
      if (!process?.isRunning()) throw new Error(`server ${id} has ended: ${process?.output()}`);
      await pace(100);
      const asked = files ? httpsGet(`https://${at}`, files) : fetch(`http://${at}`);
      return (await asked.catch(() => undefined))?.ok === true;
    };
    await until(isReady, `server ${id} is ready`, WAIT_MS);
  }

  /** Types a command at the operator's desk, with TLS if every server has it. */
  async type(line: string): Promise<Running> {
    const hasTls = this.members.every(({ tls }) => tls !== "off");
    const tls = hasTls ? tlsVariables(await this.#site.tlsFiles(DESK, "admin", "admin")) : {};
    const running = this.#site.cadastre(DESK, line, { ...tls, CADASTRE_ENDPOINTS: this.endpoints });
    await running.ended;
    return running;
  }

  async must(line: string): Promise<string> {
    return await outputOf(await this.type(line));
  }

  async status(): Promise<Status> {
    return JSON.parse((await this.type("status -o json")).stdout()) as Status;
  }

  async #join(id: number, command: string): Promise<void> {
    const server = await this.newcomer(id);
    await (await this.start(server)).says("serverStarted");
    await this.must(command);
    this.members.push(server);
    await this.untilReady(server);
  }

  async #retire(id: number): Promise<void> {
    await this.stop(this.get(id));
    this.members = this.members.filter((server) => server.id !== id);
  }
}

/** A `cluster.servers` whose entries are like the guide's first one. */
export function listOf(servers: readonly Pick<Server, "id" | "machine" | "port">[]): object[] {
  const entry = JSON.stringify(FIRST_FILE.cluster.servers[0]);
  return servers.map(({ id, machine, port = 7400 }) => ({
    ...(JSON.parse(entry.replaceAll("10.0.0.1:740", `10.0.0.${machine}:${port / 10}`)) as object),
    id,
  }));
}
