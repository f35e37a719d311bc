// Three real sidecars on an uneven hash map, for a routing tier to stand in front of. Their service
// runs in the test's process, and answers with what it was sent.
import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer, type Server } from "node:http";
import { text } from "node:stream/consumers";
import { expect } from "vitest";
import { type Cadastre, connect } from "../../../src/index.ts";
import type { SidecarPorts } from "../../bench/sidecar/stock-proxies.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import { type Running, start } from "../../kit/processes/child.ts";
import { freshFolder, TEST_PROCESSES } from "../../kit/processes/cleanups.ts";
import type { RealCluster } from "../../kit/processes/cluster.ts";
import { freePorts } from "../../kit/processes/ports.ts";
import { pace, until, WAIT_MS } from "../../kit/processes/waiting.ts";

export const IDS: readonly string[] = ["a", "b", "c"];
/** Twelve ranges of different widths, whose bounds are not round in hex. */
export const BOUNDS: readonly string[] = [-83, -61, -55, -30, -22, -4, 13, 19, 47, 58, 81].map(
  (n) => `${n}${"0".repeat(17)}`,
);
/** A request whose URL ends in `?pause` gets two events, with this time between them. */
const PAUSE_MS = 2_500;
const SERVICE_OPTIONS = { keepAliveTimeout: 600_000, maxHeaderSize: 64 * 1_024 };
const STEMS = ["plain", "a@b", "a b", "a+b", "100%", "%41", "why?", "#1", "zoë", "東京"];
export const KEYS: readonly string[] = Array.from(
  { length: 200 },
  (_, at) => `${STEMS[at % STEMS.length]}${at}`,
);

export class Sidecars {
  /** The bodies of all POSTs that the service has got. */
  readonly posts: string[] = [];
  readonly cadastre: Cadastre;
  readonly ports: SidecarPorts;
  readonly service: Server;
  readonly #flags: string;
  readonly #folder = freshFolder();
  readonly #running = new Map<string, Running>();

  private constructor({ endpoints }: RealCluster, [port, ...ports]: readonly number[]) {
    this.cadastre = connect(endpoints);
    this.ports = { listen: ports.slice(0, 3), http: ports.slice(3) };
    this.#flags = `--endpoints ${endpoints.join()} --upstream 127.0.0.1:${port} --memory keep`;
    this.service = createServer(SERVICE_OPTIONS, (request, response) => {
      const { headers, method, url } = request;
      if (url?.endsWith("?pause") === true) {
        response.writeHead(200, { "content-type": "text/event-stream" }).write("data: 1\n\n");
        setTimeout(
          () => void text(request).then((body) => response.end(`data: ${body}\n\n`)),
          PAUSE_MS,
        );
        return;
      }
      const answer = (body: string): void => {
        if (method === "POST") this.posts.push(body);
        const key = decodeURIComponent(String(headers["cadastre-key"]));
        response.setHeader("x-operation", headers["cadastre-operation"] ?? "");
        response.setHeader("x-proto", headers["x-forwarded-proto"] ?? "");
        response.end(`${key} ${url} ${body}`);
      };
      text(request).then(answer, () => response.destroy());
    }).listen(port, "127.0.0.1");
    TEST_PROCESSES.add(() => this.service.close().closeAllConnections());
    TEST_PROCESSES.add(() => this.cadastre.close());
  }

  /** Creates the keyspace `tenants`, and starts a and b. */
  static async start(cluster: RealCluster): Promise<Sidecars> {
    const sidecars = new Sidecars(cluster, await freePorts(7));
    await once(sidecars.service, "listening");
    const flags = `--kind hash --data none --placement auto --split-at=${BOUNDS.join()}`;
    await cluster.verbs.must(`keyspace create tenants ${flags}`);
    await Promise.all([sidecars.run("a"), sidecars.run("b")]);
    await sidecars.untilBalanced();
    return sidecars;
  }

  /** The `--http` ports of those that run. */
  get livePorts(): number[] {
    return this.ports.http.filter((_, at) => this.#running.has(IDS[at] ?? ""));
  }

  async run(id: string): Promise<void> {
    const [{ http, listen }, at] = [this.ports, IDS.indexOf(id)];
    const line = `sidecar ${id} --keyspace tenants --key-path /tenants/:key ${this.#flags}
      --listen 127.0.0.1:${listen[at]} --http 127.0.0.1:${http[at]}`;
    const sidecar = start(BINARY, line.split(/\s+/), { cwd: this.#folder });
    this.#running.set(id, sidecar);
    await sidecar.says("listening");
  }

  async stop(id: string, signal: "SIGTERM" | "SIGKILL"): Promise<void> {
    await this.#running.get(id)?.stop(signal);
    this.#running.delete(id);
  }

  freeze(id: string): void {
    this.#running.get(id)?.child.kill("SIGSTOP");
  }

  /** Waits until the running sidecars have equal shares, and no range is on its way. */
  async untilBalanced(): Promise<void> {
    const isBalanced = async (): Promise<boolean> => {
      await pace(200);
      const { ranges } = await this.cadastre.client.directory.listRanges({ keyspace: "tenants" });
      const countOf = (id: string): number =>
        ranges.filter((one) => !one.successor && one.descriptor.owner?.nodeId === id).length;
      return [...this.#running.keys()].every(
        (id) => countOf(id) === ranges.length / this.#running.size,
      );
    };
    await until(isBalanced, "the ranges are balanced", WAIT_MS);
  }
}

/** Sends a request through a tier, and checks that the service got its key, URL and body. */
export async function expectServed(port: number, key: string, method = "GET"): Promise<void> {
  // In a path, a plus stands for itself.
  const url = `/tenants/${encodeURIComponent(key).replace("%2B", "+")}/x%2Fy?q=%26`;
  const body = method === "GET" ? null : randomUUID();
  const response = await fetch(`http://127.0.0.1:${port}${url}`, { body, method });
  const [got, wanted] = [
    `${response.status} ${await response.text()}`,
    `200 ${key} ${url} ${body ?? ""}`,
  ];
  expect(got, `${method} got ${got}`).toBe(wanted);
}
