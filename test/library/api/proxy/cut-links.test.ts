// Law 39: the verdict blames the side of a broken link that is at fault, and the last proxy stays.
import { createServer, request } from "node:http";
import { Duplex } from "node:stream";
import { expect, test, vi } from "vitest";
import { Prng } from "../../../../src/common/base/prng.ts";
import type { Cadastre, ProxyControls, Routes } from "../../../../src/index.ts";
import { endpointOf } from "../../../../src/library/http-client/endpoint.ts";
import type { NodeAgent } from "../../../../src/library/http-client/node-agent.ts";
import type { Dial } from "../../../../src/library/http-client/types.ts";
import { MemoryHttp } from "../../../../src/testing/memory/memory-http.ts";
import { World } from "../../../kit/virtual/world.ts";
import { there } from "../../../kit/there.ts";

const OPTIONS = { keyspace: "kv", key: "/t/:key" };
const FAULTS = ["silent", "refused"] as const;
type Fault = (typeof FAULTS)[number];

/** Nodes with middleware, gateways and clients, each with its own links to the nodes. */
class Mesh extends World {
  readonly proxies = new Map<string, ProxyControls>();
  /** By "sender>node". */
  readonly #faults = new Map<string, Fault>();
  readonly #sockets = new Map<string, Duplex[]>();
  readonly #keys = new Map<string, string>();
  readonly #clients: Routes[] = [];
  #http!: MemoryHttp;
  #callers!: NodeAgent;
  handlerMs = 0;

  static async start(ids: string): Promise<Mesh> {
    const mesh = new Mesh();
    const { length: partitions } = ids;
    await mesh.keyspace({ kind: "hash", partitions, placement: "auto", leaseMs: 10_000 });
    for (const id of ids) await mesh.#addNode(id);
    await mesh.until(() => ids.split("").every((id) => mesh.node(id).ranges().length === 1));
    const routes = await mesh.cadastre.routes("kv");
    for (let at = 0; at < 100; at++) mesh.#keys.set(there(routes.peek(`k${at}`)?.nodeId), `k${at}`);
    return mesh;
  }

  async addGateway(id: string): Promise<void> {
    const gateway = this.#connect(id).gateway(OPTIONS);
    this.#http.serve(`${id}:80`, gateway);
    this.proxies.set(id, gateway);
    await this.until(() => gateway.stats().isReady);
  }

  async addClient(id: string): Promise<void> {
    this.#clients.push(await this.#connect(id).routes("kv"));
  }

  cut(senders: string, owners: string, fault: Fault): void {
    for (const from of senders) {
      for (const to of owners) {
        this.#faults.set(`${from}>${to}`, fault);
        for (const socket of this.#sockets.get(`${from}>${to}`) ?? []) socket.destroy();
      }
    }
  }

  heal(): void {
    this.#faults.clear();
  }

  /** Sends requests for every owner, through the clients and the proxies that are ready. */
  async load(ms: number, patienceMs = 4_000): Promise<void> {
    for (let passedMs = 0; passedMs < ms; passedMs += 5_000) {
      for (const key of this.#keys.values()) {
        for (const [id, proxy] of this.proxies)
          if (!proxy.stats().isCutOff) this.#call(id, key, patienceMs);
        const options = { path: `/t/${key}`, deadlineMs: patienceMs };
        for (const client of this.#clients) client.request(key, options).catch(() => {});
      }
      await this.pass(5_000);
      expect(this.unready.length).toBeLessThan(this.proxies.size);
    }
  }

  get unready(): string {
    return [...this.proxies].flatMap(([id, one]) => (one.stats().isCutOff ? id : [])).join("");
  }

  /** Each problem as "kind subject", without the process of a gateway or a client. */
  async problems(): Promise<string[]> {
    const { problems, verdict } = await this.cadastre.client.directory.getVerdict({});
    expect(verdict).toBe(problems.length === 0 ? "healthy" : "degraded");
    return problems.map(({ kind, subject }) => `${kind} ${subject.split(" ")[0]}`);
  }

  async #addNode(id: string): Promise<void> {
    const node = await this.#connect(id).join({ id, address: `${id}:80`, keyspaces: ["kv"] });
    const front = node.middleware({ ...OPTIONS, memory: "keep" });
    const server = createServer((incoming, response) =>
      front(incoming, response, () => {
        expect(incoming.method).toBe("GET");
        this.clock.after(this.handlerMs, () => response.end(id));
      }),
    );
    front.attach(server);
    this.nodes.set(id, node);
    this.proxies.set(id, front);
  }

  #connect(from: string): Cadastre {
    const spy = vi.spyOn(MemoryHttp.prototype, "agent");
    const cadastre = this.cluster.connect();
    const agent = spy.mock.results[0]?.value as NodeAgent;
    this.#http = spy.mock.contexts[0] as MemoryHttp;
    spy.mockRestore();
    this.#callers ??= this.#http.agent();
    const connect = agent.dial.bind(agent);
    agent.dial = (dial: Dial): void => {
      const link = `${from}>${dial.endpoint.host}`;
      const fault = this.#faults.get(link);
      if (fault === "refused") return dial.onError(new Error("connect ECONNREFUSED"));
      if (fault === "silent")
        return dial.onSocket(new Duplex({ read: () => {}, write: (_data, _as, done) => done() }));
      const onSocket = (socket: Duplex): void => {
        this.#sockets.set(link, [...(this.#sockets.get(link) ?? []), socket]);
        dial.onSocket(socket);
      };
      connect({ ...dial, onSocket });
    };
    return cadastre;
  }

  #call(id: string, key: string, patienceMs: number): void {
    const onSocket = (socket: Duplex): void => {
      const sent = request({ path: `/t/${key}`, createConnection: () => socket });
      sent.on("response", (response) => response.resume()).on("error", () => {});
      sent.end();
      this.clock.after(patienceMs, () => socket.destroy());
    };
    const endpoint = there(endpointOf(`${id}:80`, id));
    this.#callers.dial({ endpoint, onSocket, onError: () => {}, isAbandoned: () => false });
  }
}

test.each([1, 2, 3, 4, 5, 6, 7, 8])("random cuts blame only the faulty (seed %i)", async (seed) => {
  const prng = Prng.fromSeed(seed);
  const pick = <T>(items: ArrayLike<T>): T => there(items[prng.nextInteger(0, items.length - 1)]);
  const mesh = await Mesh.start("abcd");
  const owned = await mesh.ranges();
  await mesh.load(5_000 * prng.nextInteger(1, 6));
  const sender = pick("abcd");
  const owner = pick("abcd");
  const hasDeafOwner = seed % 2 === 0;
  const hasCutSender = seed % 4 !== 0;
  if (hasDeafOwner) mesh.cut("abcd", owner, pick(FAULTS));
  if (hasCutSender) {
    const others = "abcd".replace(sender, "").replace(hasDeafOwner ? owner : "", "");
    for (const id of pick([others, pick(others)])) mesh.cut(sender, id, pick(FAULTS));
  }
  const patienceMs = pick([300, 4_000, 25_000]);
  const expected = [
    ...(hasDeafOwner ? [`nodeUnreachable ${owner}`] : []),
    ...(hasCutSender ? [`clientCutOff ${sender}`] : []),
  ];
  for (const ms of [60_000, 15_000, 15_000]) {
    await mesh.load(ms, patienceMs);
    expect(await mesh.problems()).toEqual(expected);
  }
  expect(mesh.unready).toBe(hasCutSender ? sender : "");

  mesh.heal();
  await mesh.load(45_000);
  expect(await mesh.problems()).toEqual([]);
  expect(mesh.unready).toBe("");
  expect(await mesh.ranges()).toEqual(owned);
});

test.each(["ab", "abc"])(
  "proxies %s that are all cut off from each other stay ready",
  async (ids) => {
    const mesh = await Mesh.start(ids);
    mesh.cut(ids, ids, "silent");
    await mesh.load(60_000);
    expect(await mesh.problems()).toEqual(ids.split("").map((id) => `nodeUnreachable ${id}`));
    expect(mesh.unready).toBe("");
  },
);

test("proxies stay ready if each of them misses another owner", async () => {
  const mesh = await Mesh.start("abc");
  for (const [from, to] of ["ab", "bc", "ca"]) mesh.cut(there(from), there(to), "refused");
  await mesh.load(60_000);
  expect(await mesh.problems()).toEqual(["a", "b", "c"].map((id) => `clientCutOff ${id}`));
  expect(mesh.unready).toBe("");
});

test("a gateway gives way only to another gateway, and comes back when that stops", async () => {
  const mesh = await Mesh.start("ab");
  await mesh.addGateway("g");
  mesh.cut("g", "a", "silent");
  await mesh.load(60_000);
  expect(await mesh.problems()).toEqual(["clientCutOff gateway"]);
  expect(mesh.unready).toBe("");
  await mesh.addGateway("h");
  await mesh.load(45_000);
  expect(mesh.unready).toBe("g");
  void mesh.proxies.get("h")?.drain();
  await mesh.pass(25_000);
  expect(mesh.unready).toBe("");
});

test.each(FAULTS)("a client with %s links is named, and no node", async (fault) => {
  const mesh = await Mesh.start("ab");
  await mesh.addClient("x");
  mesh.cut("x", "ab", fault);
  await mesh.load(15_000);
  await mesh.pass(1_000);
  expect(await mesh.problems()).toEqual(["linkSuspect kv"]);
  await mesh.load(40_000);
  expect(await mesh.problems()).toEqual(["clientCutOff client"]);
});

test("an owner that serves with node.http is tried without running its handler", async () => {
  const mesh = await Mesh.start("ab");
  const handler = vi.fn(() => "");
  mesh.node("b").http(handler);
  mesh.proxies.delete("b");
  await mesh.addClient("x");
  mesh.cut("x", "b", "silent");
  await mesh.load(60_000);
  expect(await mesh.problems()).toEqual(["clientCutOff client"]);
  const methods = (handler.mock.calls as unknown as [unknown, { method: string }][]).map(
    ([, { method }]) => method,
  );
  expect(new Set(methods)).toEqual(new Set(["GET"]));
});

test("slow handlers cause no report", async () => {
  const mesh = await Mesh.start("ab");
  await mesh.addClient("x");
  mesh.proxies.delete("a");
  mesh.handlerMs = 60_000;
  for (let round = 0; round < 6; round++) {
    await mesh.load(5_000, 300);
    expect(await mesh.problems()).toEqual([]);
  }
});

test("of two nodes, the one that a gateway shows to be cut off gives way to the other", async () => {
  const mesh = await Mesh.start("ab");
  await mesh.addGateway("g");
  mesh.cut("a", "b", "refused");
  await mesh.load(90_000);
  expect([await mesh.problems(), mesh.unready]).toEqual([["clientCutOff a"], "a"]);
});
