// A service as the manual deploys it: one command for each instance, and nginx in front.
import { readdirSync, readFileSync } from "node:fs";
import { expect } from "vitest";
import type * as library from "../../../src/index.ts";
import { BINARY, moduleOf, TODAY } from "../../kit/processes/builds.ts";
import { type Running, start } from "../../kit/processes/child.ts";
import { freshFolder, TEST_PROCESSES } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freeAddresses } from "../../kit/processes/ports.ts";
import { delay, until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { eventsOf, type LogEvent } from "./log-events.ts";
import { type Nginx, startNginx } from "./nginx.ts";

const INSTANCES = ["a", "b", "c"] as const;
export type Instance = (typeof INSTANCES)[number];
/** The tenants, rooms or documents that are in use. */
export const KEYS: readonly string[] = Array.from({ length: 12 }, (_, at) => `key-${at}`);
const KEYSPACE = "tenants";

export interface Software {
  /** They say where the key is and what the service remembers. All others keep their defaults. */
  readonly flags: readonly string[];
  readonly command: readonly string[];
  /** What nginx needs beside `proxy_pass`. */
  readonly nginxSettings?: string;
}

export class Deployment {
  /** The working directory of all instances. */
  readonly folder: string = freshFolder();
  readonly nginx: Nginx;
  /** What the sidecars and their services have printed. */
  log = "";
  readonly #software: Software;
  readonly #endpoints: readonly string[];
  readonly #addresses: readonly string[];
  readonly #cadastre: library.Cadastre;
  readonly #sidecars = new Map<Instance, Running>();
  #routes: library.Routes | undefined;

  private constructor(software: Software, endpoints: string[], addresses: string[], nginx: Nginx) {
    this.#software = software;
    this.#endpoints = endpoints;
    this.#addresses = addresses;
    this.nginx = nginx;
    this.#cadastre = moduleOf<typeof library>(TODAY, "index.js").connect(endpoints);
    TEST_PROCESSES.add(() => this.#cadastre.close());
  }

  /** Starts a cluster without keyspaces, and the instance a. */
  static async start(software: Software): Promise<Deployment> {
    const addresses = await freeAddresses(INSTANCES.length);
    const nginx = await startNginx(addresses, software.nginxSettings);
    const { endpoints } = await RealCluster.start(1);
    const deployment = new Deployment(software, endpoints, addresses, nginx);
    await deployment.run("a");
    deployment.#routes = await deployment.#cadastre.routes(KEYSPACE);
    return deployment;
  }

  /** Resolves when the instance takes requests, which is when an orchestrator would go on. */
  async run(id: Instance): Promise<void> {
    const { command, flags: own } = this.#software;
    const listen = this.#addresses[INSTANCES.indexOf(id)] ?? "";
    const flags = ["--keyspace", KEYSPACE, ...own, "--listen", listen, "-o", "json"];
    const sidecar = start(BINARY, ["sidecar", id, ...flags, "--", ...command], {
      cwd: this.folder,
      env: { CADASTRE_ENDPOINTS: this.#endpoints.join() },
      onOutput: (text) => (this.log += text),
    });
    this.#sidecars.set(id, sidecar);
    await sidecar.says('"event":"listening"');
  }

  /** Signals the sidecar alone. Its service must end with it. */
  async stop(id: Instance, signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    const service = this.serviceOf(id);
    const ended = await this.#sidecars.get(id)?.stop(signal);
    if (signal === "SIGTERM") expect([ended?.code, membersOf(service)]).toEqual([0, []]);
    await until(() => membersOf(service).length === 0, `the service of ${id} ends`);
  }

  /** Kills the command's own process. What it has forked must end too, and another must start. */
  async killService(id: Instance): Promise<void> {
    const service = this.serviceOf(id);
    process.kill(service, "SIGKILL");
    await until(() => membersOf(service).length === 0, `the workers of ${id} end`);
    await until(() => this.serviceOf(id) !== service, `the service of ${id} restarts`);
  }

  /** The instance that owns the most of the keys in use. */
  busiest(): Instance {
    return INSTANCES.reduce((one, other) => (this.#load(other) > this.#load(one) ? other : one));
  }

  /** Waits until each running instance has its share of the ranges, and none is on its way. */
  async untilBalanced(): Promise<void> {
    const isBalanced = async (): Promise<boolean> => {
      const owners: (string | undefined)[] = [];
      for await (const range of this.#cadastre.client.scan({ keyspace: KEYSPACE })) {
        owners.push(range.successor === undefined ? range.descriptor.owner?.nodeId : undefined);
      }
      const ids = this.running();
      const share = Math.floor(owners.length / ids.length);
      const hasShare = (id: Instance): boolean => owners.filter((it) => it === id).length >= share;
      return owners.every(Boolean) && ids.every(hasShare);
    };
    // Each look is a scan of the keyspace.
    await until(() => delay(200).then(isBalanced), "the ranges are balanced", WAIT_MS);
  }

  #load(id: Instance): number {
    return KEYS.filter((key) => this.#routes?.peek(key)?.nodeId === id).length;
  }

  /** The instances whose sidecars run. */
  running(): Instance[] {
    return INSTANCES.filter((id) => this.#sidecars.get(id)?.isRunning());
  }

  /** What the instance's latest sidecar has logged under this name. */
  events(id: Instance, name: string): LogEvent[] {
    return eventsOf(this.#sidecars.get(id)?.stdout() ?? "", name);
  }

  /** The process id of the instance's latest service. */
  serviceOf(id: Instance): number {
    const pid = this.events(id, "serviceStarted").at(-1)?.servicePid;
    if (pid === undefined) throw new Error(`${id} has not logged the process id of its service`);
    return pid;
  }
}

/** The living processes of a group. In a container, nobody may reap the dead ones. */
function membersOf(group: number): string[] {
  return readdirSync("/proc").filter((pid) => {
    try {
      const [state, , own] =
        readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]?.split(" ") ?? [];
      return Number(own) === group && state !== "Z";
    } catch {
      return false;
    }
  });
}
