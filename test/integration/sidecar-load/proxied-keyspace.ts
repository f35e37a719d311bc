// One keyspace with its gateways, sidecars and services, each a process of its own. `cleanUp`
// ends them.
import { readFileSync } from "node:fs";
import path from "node:path";
import { onTestFinished } from "vitest";
import { connect, type Routes } from "../../../src/index.ts";
import { there } from "../../kit/there.ts";
import { BINARY, scriptPath } from "../../kit/processes/builds.ts";
import { type Running, start } from "../../kit/processes/child.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { freePorts } from "../../kit/processes/ports.ts";
import { Verbs } from "../../kit/processes/verbs.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { call, Load } from "./callers.ts";

const SERVICE = scriptPath("sidecar-load/service.mjs");

/** A gateway or a sidecar. */
export interface Front {
  readonly origin: string;
  proxy: Running;
}

export interface Pod extends Front {
  readonly name: string;
  service: Running;
  /** These start a process that has ended again, with the same arguments. */
  restartSidecar(): Promise<void>;
  restartService(): Promise<void>;
}

export class ProxiedKeyspace {
  readonly verbs: Verbs;
  /** One key of each range. */
  readonly keys: readonly string[];
  readonly #keyspace: string;
  readonly #routes: Routes;
  readonly #folder = freshFolder();
  readonly #journal = path.join(this.#folder, "posts");

  private constructor(verbs: Verbs, keyspace: string, keys: readonly string[], routes: Routes) {
    this.verbs = verbs;
    this.keys = keys;
    this.#keyspace = keyspace;
    this.#routes = routes;
  }

  static async create(
    endpoints: string[],
    keyspace: string,
    leaseMs: number,
  ): Promise<ProxiedKeyspace> {
    const cadastre = connect(endpoints);
    onTestFinished(() => cadastre.close());
    const keys = ["k0", "k1", "k2", "k3", "k4", "k5"];
    await cadastre.ensureKeyspace(keyspace, { data: "none", leaseMs, splitAt: keys.slice(1) });
    return new ProxiedKeyspace(
      new Verbs(BINARY, endpoints),
      keyspace,
      keys,
      await cadastre.routes(keyspace),
    );
  }

  async gateway(): Promise<Front> {
    const [port = 0] = await freePorts(1);
    return { origin: `http://127.0.0.1:${port}`, proxy: await this.#startProxy(port, "gateway") };
  }

  async pod(letter: string): Promise<Pod> {
    const name = `${this.#keyspace}-${letter}`;
    const [port = 0, upstream = 0] = await freePorts(2);
    const startService = async (): Promise<Running> => {
      const service = start(SERVICE, [name, String(upstream), this.#journal]);
      await service.says("listening");
      return service;
    };
    const line = `sidecar ${name} --memory keep --upstream 127.0.0.1:${upstream}`;
    const startSidecar = () =>
      this.#startProxy(port, line, "--data-dir", path.join(this.#folder, name));
    const pod: Pod = {
      name,
      origin: `http://127.0.0.1:${port}`,
      service: await startService(),
      proxy: await startSidecar(),
      restartSidecar: async () => void (pod.proxy = await startSidecar()),
      restartService: async () => void (pod.service = await startService()),
    };
    return pod;
  }

  load(...fronts: readonly Front[]): Load {
    const origins = fronts.map(({ origin }) => origin);
    const load = new Load(this.keys, origins);
    onTestFinished(() => load.stop());
    return load;
  }

  /** Waits until the pods have equal shares, so that nothing moves, and returns a key of each. */
  async balanced(...pods: readonly Pod[]): Promise<string[]> {
    const keysOf = ({ name }: Pod) =>
      this.keys.filter((key) => this.#routes.peek(key)?.nodeId === name);
    const isEven = () => pods.every((pod) => keysOf(pod).length * pods.length === this.keys.length);
    await until(isEven, "the ranges are balanced", WAIT_MS);
    return pods.map((pod) => there(keysOf(pod)[0]));
  }

  /** The URL of every POST that a service has run, once for each run. */
  postsRun(): string[] {
    return readFileSync(this.#journal, "utf8").trimEnd().split("\n");
  }

  async #startProxy(port: number, line: string, ...more: string[]): Promise<Running> {
    const flags = `--keyspace ${this.#keyspace} --key-path /tenants/:key`;
    const proxy = this.verbs.spawn(`${line} ${flags} --listen 127.0.0.1:${port}`, ...more);
    // A request without a key gets 200 from a sidecar's service, and 400 from a gateway.
    const isUp = async (): Promise<boolean> => {
      if (proxy.child.exitCode !== null) throw new Error(`${line} ended: ${proxy.output()}`);
      return /^[24]00/.test((await call(`http://127.0.0.1:${port}/`)).outcome);
    };
    await until(isUp, `${line} answers`, WAIT_MS);
    return proxy;
  }
}
