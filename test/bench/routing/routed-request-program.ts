/** One side of the scenario `routed-request`: a server or its client, with or without Cadastre. */

import { once } from "node:events";
import http from "node:http";
import type { AddressInfo } from "node:net";
import type * as Library from "../../../src/index.ts";
import { fromBuild, serveSteps } from "../clusters/build-program.ts";

const HOST = "127.0.0.1";
const BODY = "x".repeat(100);
const KEYS = 1_000;

export interface Plan {
  readonly way: "bare" | "request" | "fetch";
  readonly endpoints: readonly string[];
  readonly keyspace: string;
}

export interface RequestSteps {
  /** Resolves with the port. */
  serve(plan: Plan, dataDir: string): Promise<number>;
  connect(plan: Plan, port: number): Promise<void>;
  run(callers: number, ms: number): Promise<{ count: number; seconds: number }>;
  cpuSeconds(): Promise<number>;
}

type Send = (key: string, options: { method: string; body?: string }) => Promise<string>;

let send: Send;

serveSteps<RequestSteps>({
  async serve(plan, dataDir) {
    // Connections stay open while the other contestant has its turn.
    const server = http.createServer({ keepAliveTimeout: 120_000 }).listen(0, HOST);
    await once(server, "listening");
    const { port } = server.address() as AddressInfo;
    server.on("request", plan.way === "bare" ? answer : await join(plan, port, dataDir));
    return port;
  },
  async connect(plan, port) {
    send = plan.way === "bare" ? bareSender(port) : await routedSender(plan);
    for (let at = 0; at < 64; at++) await send(`key-${at}`, { method: "GET" });
  },
  async run(callers, ms) {
    const startMs = performance.now();
    let count = 0;
    const call = async (): Promise<void> => {
      while (performance.now() < startMs + ms) {
        const options = ++count % 2 === 0 ? { method: "GET" } : { method: "PUT", body: BODY };
        const text = await send(`key-${count % KEYS}`, options);
        if (text !== BODY) throw new Error(`the answer was ${JSON.stringify(text)}`);
      }
    };
    await Promise.all(Array.from({ length: callers }, call));
    return { count, seconds: (performance.now() - startMs) / 1_000 };
  },
  async cpuSeconds() {
    const { system, user } = process.cpuUsage();
    return (system + user) / 1e6;
  },
});

function answer(request: http.IncomingMessage, response: http.ServerResponse): void {
  request.resume().on("end", () => response.setHeader("content-type", "text/plain").end(BODY));
}

async function join(plan: Plan, port: number, dataDir: string): Promise<http.RequestListener> {
  const { endpoints, keyspace } = plan;
  const cadastre = (await fromBuild<typeof Library>("index.js")).connect(endpoints);
  await cadastre.ensureKeyspace(keyspace, { partitions: 64, data: "none" });
  const address = `${HOST}:${port}`;
  const node = await cadastre.join({ id: keyspace, address, keyspaces: [keyspace], dataDir });
  return node.http(() => ({ body: BODY }));
}

async function routedSender({ endpoints, keyspace, way }: Plan): Promise<Send> {
  const routes = await (
    await fromBuild<typeof Library>("index.js")
  )
    .connect(endpoints)
    .routes(keyspace);
  if (way === "fetch") return async (key, options) => (await routes.fetch(key, options)).text();
  return async (key, options) => (await routes.request(key, options)).body.toString();
}

function bareSender(port: number): Send {
  const agent = new http.Agent({ keepAlive: true });
  return (key, { body, method }) =>
    new Promise((resolve, reject) => {
      const request = http.request({ agent, host: HOST, port, method, path: `/${key}` });
      request.on("response", (response) => {
        let text = "";
        response.setEncoding("utf8").on("data", (part: string) => (text += part));
        response.on("end", () => resolve(text));
      });
      request.on("error", reject).end(body);
    });
}
