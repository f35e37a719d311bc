// Every way from a caller to an application, over real sockets. Each runs `work` for a request
// that it takes for new, and answers with its result.
import http from "node:http";
import { promisify } from "node:util";
import grpc from "@grpc/grpc-js";
import express from "express";
import { onTestFinished } from "vitest";
import type { JoinOptions, RequestContext } from "../../../src/index.ts";
import { postgresFence } from "../../../src/library/postgres/index.ts";
import { createTestCluster } from "../../../src/testing/index.ts";
import { listen, OPTIONS, send, withSockets } from "../../library/api/proxy/fleet.ts";
import { open } from "../../library/level/stores.ts";
import { AGED_FENCE_SQL } from "../../library/postgres/aged-fence.ts";
import { until } from "../../kit/processes/waiting.ts";
import { newPool } from "../postgres/database.ts";
import { testFolder } from "../../kit/folders.ts";

export type Work = () => Promise<string>;

export interface Request {
  id: string;
  key: string;
  route: "pay" | "refund";
  headers: Record<string, string>;
  signal?: AbortSignal;
  body?: string;
}

/** Resolves with the result, or with the status, the reason and the outcome of a refusal. */
export type Send = (request: Request) => Promise<string>;

export interface Path {
  name: string;
  /** A repeat gets the first result. Otherwise the application has to recognize it. */
  keepsResults: boolean;
  /** It records results with its effects, so it may run a repeat that finds none. */
  isRepeatable: boolean;
  start(work: Work): Promise<Send>;
}

/** The node keeps no result in memory, so that its store has to answer every later repeat. */
const FORGETFUL = { deduplication: { maxBytes: 1 } };

async function startNode(options: Partial<JoinOptions> = {}) {
  const cluster = createTestCluster();
  onTestFinished(() => cluster.close());
  const cadastre = withSockets(() => cluster.connect());
  await cadastre.ensureKeyspace("kv", {
    partitions: 1,
    replicas: 1,
    data: options.mover ? "local" : "shared",
  });
  const { address, server } = await listen();
  const node = await cadastre.join({ id: "a", address, dataDir: "a", ...options });
  node.on("warning", () => {});
  await until(() => node.ranges().length === 1, "the node owns the keyspace");
  const serve = async (listener: http.RequestListener, entry: Entry): Promise<Send> => {
    server.on("request", listener);
    if (entry === "directly") return plainCaller({ address });
    if (entry === "through a gateway")
      return plainCaller(await listen(http.createServer(cadastre.gateway(OPTIONS))));
    const routes = await cadastre.routes("kv");
    return async ({ id: operationId, key, route, ...rest }) => {
      const { body, status } = await routes.request(key, {
        method: "POST",
        path: `/${route}`,
        operationId,
        ...rest,
      });
      return String(status === 200 ? body : status);
    };
  };
  return { cadastre, node, serve };
}

function plainCaller(port: { address: string }): Send {
  return async ({ body: sent, headers: given, id, key, route, signal }) => {
    const options = {
      method: "POST",
      headers: { "cadastre-operation": id, ...given },
      signal,
      body: sent,
    };
    const { body, headers, status } = await send(port, `/t/${key}/${route}`, options);
    return status === 200
      ? body
      : [status, headers["cadastre-reason"], headers["cadastre-outcome"]].join(" ");
  };
}

type Entry = "from the library" | "through a gateway" | "directly";
type Start = (work: Work, entry: Entry) => Promise<Send>;

const nodeHttp: Start = async (work, entry) => {
  const { node, serve } = await startNode();
  return serve(node.http(work), entry);
};

const nodeGrpc: Start = async (work) => {
  const server = new grpc.Server();
  const port = await promisify(server.bindAsync.bind(server))(
    "127.0.0.1:0",
    grpc.ServerCredentials.createInsecure(),
  );
  const { cadastre, node } = await startNode({ address: `127.0.0.1:${port}` });
  const client = new grpc.Client(`127.0.0.1:${port}`, grpc.credentials.createInsecure());
  onTestFinished(() => (client.close(), server.forceShutdown()));
  const toBytes = (text: string) => Buffer.from(text);
  for (const route of ["pay", "refund"])
    server.register(`/Shop/${route}`, node.grpc(work), toBytes, String, "unary");
  const routes = await cadastre.routes("kv");
  return ({ body = "order", headers, id: operationId, key, route, signal }) =>
    routes.grpc<string>(
      key,
      ({ deadline, metadata }, done) => {
        metadata.merge(grpc.Metadata.fromHttp2Headers(headers));
        return client.makeUnaryRequest(
          `/Shop/${route}`,
          toBytes,
          String,
          body,
          metadata,
          { deadline },
          done,
        );
      },
      { operationId, signal },
    );
};

/** Each write is larger than the log, so earlier receipts come from the table. */
const level: Start = async (work, entry) => {
  const store = await open(testFolder(), { logBytes: 1_024 });
  const { node, serve } = await startNode({ mover: store, ...FORGETFUL });
  return serve(
    node.http(async (context) => store.put(context, Buffer.alloc(2_048), { result: await work() })),
    entry,
  );
};

async function poolWithSchema() {
  const pool = newPool();
  await pool.query(AGED_FENCE_SQL);
  return pool;
}

const fence: Start = async (work, entry) => {
  const fenced = postgresFence(await poolWithSchema());
  const { node, serve } = await startNode(FORGETFUL);
  return serve(
    node.http((context) => fenced.transaction(context, work), { repeatable: true }),
    entry,
  );
};

function application(
  answer: (request: express.Request) => Promise<unknown>,
  ...before: express.RequestHandler[]
) {
  return express().use(
    ...before,
    async (request, response) => void response.send(await answer(request)),
  );
}

async function behindMiddleware(
  answer: Parameters<typeof application>[0],
  entry: Entry,
  repeatable = false,
) {
  const { node, serve } = await startNode();
  return serve(
    application(
      answer,
      node.middleware({ ...OPTIONS, memory: "keep", repeatable }),
      express.text({ type: () => true }),
    ),
    entry,
  );
}

async function behindSidecar(
  answer: Parameters<typeof application>[0],
  entry: Entry,
  repeatable = false,
) {
  const { node, serve } = await startNode();
  const { address: upstream } = await listen(http.createServer(application(answer)));
  return serve(node.proxy({ memory: "keep", ...OPTIONS, upstream, repeatable }), entry);
}

const fenceBehindMiddleware: Start = async (work, entry) => {
  const fenced = postgresFence(await poolWithSchema());
  return behindMiddleware(
    ({ cadastre }) => fenced.transaction(cadastre as RequestContext, work),
    entry,
    true,
  );
};

const sqlBehindSidecar: Start = async (work, entry) => {
  const pool = await poolWithSchema();
  return behindSidecar(
    async ({ headers }) => {
      const client = await pool.connect();
      try {
        await client.query("CALL cadastre.raise_epoch($1)", [headers]);
        await client.query("BEGIN");
        const { rows } = await client.query<{ stored: string | null }>(
          "SELECT cadastre.enter($1) AS stored",
          [headers],
        );
        const result = rows[0]?.stored ?? (await work());
        await client.query("SELECT cadastre.finish($1)", [result]);
        await client.query("COMMIT");
        return result;
      } finally {
        client.release(true);
      }
    },
    entry,
    true,
  );
};

const HANDLER: Entry[] = ["from the library", "through a gateway"];
const PROXIED: Entry[] = ["directly", "through a gateway"];
const ROWS: [name: string, start: Start, entries: Entry[], keepsResults: boolean][] = [
  ["node.http", nodeHttp, HANDLER, true],
  ["node.grpc", nodeGrpc, ["from the library"], true],
  ["cadastre/level", level, HANDLER, true],
  ["the fence", fence, HANDLER, true],
  ["the middleware", behindMiddleware, PROXIED, false],
  ["the sidecar", behindSidecar, PROXIED, false],
  ["middleware with the fence", fenceBehindMiddleware, PROXIED, true],
  ["the sidecar with SQL", sqlBehindSidecar, PROXIED, true],
];

export const PATHS: Path[] = ROWS.flatMap(([name, start, entries, keepsResults]) =>
  entries.map((entry) => ({
    name: `${name}, ${entry}`,
    keepsResults,
    isRepeatable: /level|fence|SQL/.test(name),
    start: (work: Work) => start(work, entry),
  })),
);
