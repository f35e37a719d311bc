// The ledger application, written for each way to join. None of them passes an option for safety.
import http from "node:http";
import { duplexPair } from "node:stream";
import { text } from "node:stream/consumers";
import { MemoryGuard } from "../../../../../src/cli/sidecar/memory/memory-guard.ts";
import { spanContains } from "../../../../../src/common/base/span.ts";
import {
  type Cadastre,
  failed,
  type OwnedRange,
  type RequestContext,
  type StorageNode,
} from "../../../../../src/index.ts";
import { refusal } from "../../../../../src/library/client/index.ts";
import { StorageNode as NodeClass } from "../../../../../src/library/join/storage-node.ts";
import { OWN_SERVICE, upstreamSender } from "../../../../../src/library/proxy/service/upstream.ts";
import { open } from "../../../level/stores.ts";
import { waitForDisks } from "../../../level/world.ts";
import { there } from "../../../../kit/there.ts";
import { listen } from "../../proxy/fleet.ts";
import { ACCOUNTS, KEYSPACE, type Ledger, outcomeOf, type Send, type Way } from "./ledger.ts";

const SHARED = { data: "shared" } as const;
const SHARDING = { keyspace: KEYSPACE, key: "/accounts/:key" };
const QUIET = { debug: () => {}, info: () => {}, warn: () => {}, error: () => {} };

async function join(cadastre: Cadastre, id: string, more = {}): Promise<StorageNode> {
  return (await cadastre.join({ id, address: `${id}:80`, ...more })).on("warning", () => {});
}

async function viaRoutes(cadastre: Cadastre): Promise<Send> {
  const routes = await cadastre.routes(KEYSPACE);
  return (account, body) =>
    routes
      .request(account, { method: "POST", path: `/accounts/${account}`, body })
      .then(({ status }) => (status === 200 ? "acknowledged" : "unknown"), outcomeOf);
}

/** Half of the requests come from outside, through a gateway. Some of those callers give up. */
async function viaRoutesOrGateway(ledger: Ledger, cadastre: Cadastre): Promise<Send> {
  const routed = await viaRoutes(cadastre);
  const gateway = http.createServer(cadastre.gateway(SHARDING));
  const createConnection = () => {
    const [near, far] = duplexPair();
    near.on("close", () => far.destroy());
    far.on("close", () => near.destroy());
    gateway.emit("connection", far);
    return near;
  };
  const plain: Send = (account, entry) =>
    new Promise((resolve) => {
      const options = { method: "POST", path: `/accounts/${account}`, createConnection };
      const request = http.request(options, ({ headers, statusCode }) => {
        if (statusCode === 200) resolve("acknowledged");
        else resolve(headers["cadastre-outcome"] === "not-applied" ? "notApplied" : "unknown");
      });
      request.on("error", () => resolve("unknown")).end(entry);
      if (!ledger.isCalm && ledger.prng.chance(0.2))
        void ledger.pass(200).then(() => request.destroy());
    });
  return (account, entry) => (ledger.prng.chance(0.5) ? routed : plain)(account, entry);
}

/** Its connections break when its process crashes. */
function serverOf(ledger: Ledger, id: string, listener: http.RequestListener) {
  const sockets = new Set<{ destroy(): void }>();
  const server = http.createServer(listener).on("connection", (socket) => {
    sockets.add(socket);
    if (ledger.crashed.has(id)) socket.destroy();
  });
  const memberOf = (node: StorageNode) => ({
    leave: () => node.leave(),
    abandon: () => (sockets.forEach((socket) => socket.destroy()), node.abandon()),
  });
  return { server, memberOf };
}

function nodeHttp(ledger: Ledger): Way {
  return {
    terms: SHARED,
    caller: (cadastre) => viaRoutesOrGateway(ledger, cadastre),
    async join(cadastre, id) {
      const node = await join(cadastre, id);
      node.http(({ body, key }) => ledger.append(key, String(body)));
      return node;
    },
  };
}

function nodeGrpc(ledger: Ledger): Way {
  const methods = new Map<string, (call: never, done: never) => void>();
  return {
    terms: SHARED,
    async join(cadastre, id) {
      const node = await join(cadastre, id);
      const method = node.grpc(({ key }, { request }) =>
        ledger.append(key, String(request)).then(() => ({})),
      );
      methods.set(node.address, method);
      return node;
    },
    async caller(cadastre) {
      const routes = await cadastre.routes(KEYSPACE);
      return (account, request) =>
        routes
          .grpc(account, ({ address, metadata }, done) => {
            const call = { metadata, request, getPath: () => "/Add", getDeadline: () => Infinity };
            const reply = (error: never, answer: never) => done(error, answer);
            void ledger
              .pass(1)
              .then(() => there(methods.get(address))(call as never, reply as never));
            return { cancel: () => {}, getAuthContext: () => ({}) } as never;
          })
          .then(() => "acknowledged", outcomeOf);
    },
  };
}

/** The transport loses some responses. */
function nodeRun(ledger: Ledger): Way {
  const nodes = new Map<string, StorageNode>();
  return {
    terms: SHARED,
    join: async (cadastre, id) => there(nodes.set(id, await join(cadastre, id)).get(id)),
    async caller(cadastre) {
      const routes = await cadastre.routes(KEYSPACE);
      return (account, entry) =>
        routes
          .withOwner(account, async ({ claim, nodeId }) => {
            const result = await there(nodes.get(nodeId)).run(claim, () =>
              ledger.append(account, entry),
            );
            return ledger.prng.chance(0.1) ? failed(refusal("UNCERTAIN", "no response")) : result;
          })
          .then(() => "acknowledged", outcomeOf);
    },
  };
}

function middleware(ledger: Ledger): Way {
  return {
    terms: SHARED,
    caller: (cadastre) => viaRoutesOrGateway(ledger, cadastre),
    async join(cadastre, id) {
      const node = await join(cadastre, id);
      const sharded = node.middleware({ ...SHARDING, memory: "keep" });
      const { memberOf, server } = serverOf(ledger, id, (request, response) =>
        sharded(request, response, async () => {
          await ledger.append(there(request.cadastre).key, await text(request));
          response.end();
        }),
      );
      sharded.attach(server);
      return memberOf(node);
    },
  };
}

/** The sidecar's proxy and guard, before a service with a write-through cache. */
function sidecar(ledger: Ledger): Way {
  return {
    terms: SHARED,
    caller: (cadastre) => viaRoutesOrGateway(ledger, cadastre),
    async join(cadastre, id) {
      const cache = new Map<string, string[]>();
      const serve = async (request: http.IncomingMessage, response: http.ServerResponse) => {
        const account = String(request.headers["cadastre-key"]);
        const entry = await text(request);
        const entries = [...(cache.get(account) ?? there(ledger.database.get(account))), entry];
        if (!ledger.crashed.has(id))
          for (const map of [cache, ledger.database]) map.set(account, entries);
        await ledger.work();
        response.end();
      };
      const service = await listen(
        http.createServer((...call) => void serve(...call).catch(() => {})),
      );
      const guard: MemoryGuard = new MemoryGuard({
        mode: "restart",
        timers: ledger.clock,
        drainMs: 10_000,
        logger: QUIET,
        upstream: service,
        send: upstreamSender({}),
        restart: () => {
          guard.onStarting();
          cache.clear();
          ledger.clock.after(500, () => guard.onReady());
        },
      });
      const node = await join(cadastre, id);
      NodeClass.add(node, guard.attach);
      const own = { upstream: service.address, [OWN_SERVICE]: guard.requests };
      const proxy = node.proxy({ memory: "keep", ...SHARDING, ...own });
      const { memberOf, server } = serverOf(ledger, id, proxy);
      proxy.attach(server);
      return memberOf(node);
    },
  };
}

/** A request credits another account with a nested write, and then debits its own. */
function readyStore(ledger: Ledger): Way {
  waitForDisks(ledger);
  return {
    terms: { replicas: 3 },
    effectsOfRequest: 3,
    pauseMs: 3_000,
    caller: viaRoutes,
    async join(cadastre, id) {
      const store = await open();
      const routes = await cadastre.routes(KEYSPACE);
      const node = await join(cadastre, id, { dataDir: id, mover: store });
      const add = async (context: RequestContext, entry: string) => {
        const old = String((await store.get(context)) ?? "");
        await ledger.pass(ledger.prng.nextInteger(1, 50));
        return await store.put(context, `${old} ${entry}`);
      };
      node.http(async (context, { method, url }) => {
        const { body, fenceToken, key, keyspace } = context;
        if (method === "GET") return String((await store.get(context)) ?? "");
        if (url === "/credit") return await add(context, String(body));
        const other = there(ACCOUNTS.at(ACCOUNTS.indexOf(key) - 1));
        const credit = await routes.request(other, {
          method: "POST",
          path: "/credit",
          body: `${String(body)}/1`,
        });
        const claim = { keyspace, key, epoch: fenceToken.epoch };
        const fee = await node.runAll([claim], ([one]) => add(one, `${String(body)}/2`));
        if (credit.status !== 200 || !fee.ok) return { status: 500 };
        await ledger.work();
        return await add(context, `${String(body)}/3`);
      });
      return node;
    },
    async entries() {
      const routes = await ledger.cadastre.routes(KEYSPACE);
      const rows = await Promise.all(ACCOUNTS.map((account) => routes.request(account)));
      return rows.flatMap(({ body }) => String(body).split(" ").slice(1));
    },
  };
}

/** State in memory that `releasing` saves. A crash loses that, so there is none. */
function flushingNode(ledger: Ledger): Way {
  return {
    terms: SHARED,
    faults: ["join", "stop", "split", "outage"],
    caller: viaRoutes,
    async join(cadastre, id) {
      const unsaved = new Map<string, { position: Uint8Array; account: string }>();
      const node = await join(cadastre, id);
      const flush: (range: OwnedRange) => unknown = async ({ span }) => {
        await ledger.pass(50);
        if (ledger.isDatabaseDown) throw new Error("the database is down");
        for (const [entry, { account, position }] of unsaved)
          if (spanContains(span, position) && unsaved.delete(entry))
            ledger.database.get(account)?.push(entry);
      };
      node.on("releasing", flush);
      node.on("lost", ({ span }) => {
        for (const [entry, { position }] of unsaved)
          if (spanContains(span, position)) unsaved.delete(entry);
      });
      node.http(async ({ body, key: account, position }) => {
        await ledger.work();
        unsaved.set(String(body), { account, position });
      });
      return node;
    },
    entries: () => ledger.leaveAll().then(() => [...ledger.database.values()].flat()),
  };
}

/** A request is acknowledged once it is in a queue. Each partition's cursor is in memory. */
function worker(ledger: Ledger): Way {
  const queue: { account: string; entry: string }[] = [];
  const saved = new Map<number | undefined, { epoch: number; cursor: number }>();
  return {
    terms: SHARED,
    faults: ["join", "stop", "crash", "split", "outage"],
    caller: async () => async (account, entry) => (queue.push({ account, entry }), "acknowledged"),
    async join(cadastre, id) {
      const member = await cadastre.work(
        KEYSPACE,
        async ({ fenceToken: { epoch }, partition, partitions = 0, stopping }) => {
          let { cursor = 0 } = saved.get(partition) ?? {};
          saved.set(partition, { epoch, cursor });
          while (!stopping.aborted) {
            await ledger.pass(200);
            if (ledger.isDatabaseDown) throw new Error("the database is down");
            // One fenced transaction.
            if (saved.get(partition)?.epoch !== epoch) return;
            for (; cursor < queue.length; cursor++) {
              const { account, entry } = there(queue[cursor]);
              if (cursor % partitions === partition) ledger.database.get(account)?.push(entry);
            }
            saved.set(partition, { epoch, cursor });
          }
        },
        { id },
      );
      return member.on("warning", () => {});
    },
  };
}

export const WAYS = {
  nodeHttp,
  nodeGrpc,
  nodeRun,
  middleware,
  sidecar,
  readyStore,
  flushingNode,
  worker,
};
