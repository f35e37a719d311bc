// `cadastre sidecar --state` as a real process, with a service that each test scripts.
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { text } from "node:stream/consumers";
import { afterEach, expect, onTestFinished, test } from "vitest";
import { WebSocket, WebSocketServer } from "ws";
import { connect } from "../../../src/index.ts";
import { eventually } from "../../cli/sidecar/support.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freeAddress } from "../../kit/processes/ports.ts";
import { holdFor } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { count, type Served, StateService } from "./service.ts";

const MIB = 2 ** 20;
const { endpoints, verbs } = await RealCluster.start(1);
let keyspaceCount = 0;

afterEach(cleanUp);

async function newKeyspace(flags = "--state --replicas 1"): Promise<string> {
  const name = `ks${++keyspaceCount}`;
  await verbs.must(
    `keyspace create ${name} --kind hash --data local --placement auto --partitions 1 ${flags}`,
  );
  return name;
}

async function start(given?: string, more = "", id = "a") {
  const [keyspace, service] = [given ?? (await newKeyspace()), await StateService.start()];
  const listen = await freeAddress();
  const flags = `--key-path /k/:key --listen ${listen} --upstream ${service.address} -o json`;
  const line = `sidecar ${keyspace}-${id} --keyspace ${keyspace} ${flags} --state ${more}`;
  const running = verbs.spawn(line.trim(), "--data-dir", freshFolder());
  await running.says('"event":"listening"');
  const send = (method: string, init: RequestInit = {}) =>
    fetch(`http://${listen}/k/ada`, { method, ...init });
  const ask = async (method: string, handle = count as StateService["handle"], init = {}) => {
    service.handle = handle;
    const response = await send(method, init);
    return `${response.status} ${await response.text()}`;
  };
  return { ...running, keyspace, listen, service, send, ask };
}

function withId(id: string, body = ""): RequestInit {
  return { headers: { "cadastre-operation": id }, body };
}

test("the service gets, puts, deletes and lists rows, and its writes take turns", async () => {
  const { ask, send } = await start();
  const odd = `/rows/${encodeURIComponent("a/b? é")}`;
  const listed = await ask("POST", async ({ state }) => {
    await state("PUT", odd, Uint8Array.of(0xff, 0));
    for (const name of ["b1", "b2", "b3"]) await state("PUT", `/rows/${name}`, name);
    await state("DELETE", "/rows/b1");
    return (await state("GET", "/rows?limit=2")).text();
  });
  expect(JSON.parse(listed.slice(4))).toEqual({
    rows: [
      { name: "a/b? é", utf8: null, base64: "/wA=" },
      { name: "b2", utf8: "b2", base64: "YjI=" },
    ],
    next: "b2",
  });
  const read = await ask("GET", async ({ state }) => {
    const rest = await (await state("GET", "/rows?prefix=b&after=b2")).text();
    const bytes = await (await state("GET", odd)).bytes();
    return `${rest} ${bytes.join()} ${(await state("GET", "/rows/b1")).status}`;
  });
  expect(read).toBe(
    '200 {"rows":[{"name":"b3","utf8":"b3","base64":"YjM="}],"next":null} 255,0 404',
  );
  await ask("POST");
  await Promise.all(Array.from({ length: 49 }, () => send("POST")));
  expect(await ask("GET")).toBe("200 50");
});

test("a version changes with each commit as announced, and never comes back", async () => {
  const { ask, service } = await start();
  const failing = async (served: Served) => {
    served.response.statusCode = 500;
    return count(served);
  };
  await ask("GET");
  await ask("POST");
  await ask("POST", failing);
  await ask("POST");
  await ask("POST", async ({ state }) => void (await state("DELETE", "/rows/count")));
  await ask("GET");
  const [now, next] = ["cadastre-version", "cadastre-next-version"].map((name) =>
    service.heard.map(({ headers }) => headers[name]),
  ) as [string[], string[]];
  expect(now.slice(0, 5)).toEqual([now[0], now[0], next[1], next[1], next[3]]);
  expect(new Set([...next, now[0], now[5]]).size).toBe(8);
});

test("nothing is half written: a large response, a refused call and a late one", async () => {
  const { ask, output } = await start();
  const answering = (bytes: number) => async (served: Served) => {
    await count(served);
    served.response.write(Buffer.alloc(bytes - 1, "x"));
    return "x";
  };
  expect(await ask("POST", answering(MIB))).toHaveLength(4 + MIB);
  expect(await ask("POST", answering(MIB + 1))).toMatch(/^502 .*exceeds 1 MiB.*"responseSize"/);
  const calls = [
    ["PUT", "/rows/big", "x".repeat(MIB + 1), 413],
    ["PUT", "/alarm", "tomorrow", 400],
    ["PUT", "/row/typo", "", 400],
    ["GET", "/rows?limt=1", undefined, 400],
    ["PUT", "/rows/%ff", "", 400],
  ] as const;
  for (const [method, path, body, status] of calls) {
    let got = 0;
    const careless = async (served: Served) => {
      await count(served);
      got = (await served.state(method, path, body)).status;
    };
    expect(await ask("POST", careless)).toMatch(/^502 .*nothing of the key's state was changed/);
    expect(got).toBe(status);
  }
  const writing = async ({ state }: Served) => void (await state("DELETE", "/rows/count"));
  expect(await ask("GET", writing)).toMatch(/^502 .*cannot write/);
  let late: Served["state"] | undefined;
  await ask("POST", async ({ state }) => void (late = state));
  expect((await there(late)("PUT", "/rows/count", "99")).status).toBe(410);
  expect(await ask("GET")).toBe("200 1");
  await eventually(() => expect(output()).toContain("lateStateWrite"));
});

test("a response that changes nothing streams, and a WebSocket gets no state", async () => {
  const { ask, listen, send, service } = await start();
  const rest = Promise.withResolvers<string>();
  service.handle = ({ response }) => (response.write("first"), rest.promise);
  const reader = there((await send("POST")).body ?? undefined).getReader();
  expect(Buffer.from(there((await reader.read()).value)).toString()).toBe("first");
  // Its turn has ended with the head.
  expect(await ask("POST")).toBe("200 1");
  rest.resolve("");
  expect(await ask("GET", async () => Buffer.alloc(8 * MIB, "x"))).toHaveLength(4 + 8 * MIB);
  new WebSocketServer({ server: service.server }).on("connection", (socket, { headers }) =>
    socket.send([headers["cadastre-key"], headers["cadastre-state"]].map(String).join(" ")),
  );
  const socket = new WebSocket(`ws://${listen}/k/ada`);
  expect(String((await once(socket, "message"))[0])).toBe("ada undefined");
  socket.close();
});

test("a repeat is answered from its receipt, and is not run without one", async () => {
  const { ask, send, service } = await start();
  const creating = async (served: Served) => {
    served.response.writeHead(201, { "set-cookie": ["a=1", "b=2"] });
    return count(served);
  };
  expect(await ask("POST", creating, withId("one", "body"))).toBe("201 1");
  const again = await send("POST", withId("one", "body"));
  expect([again.status, again.headers.getSetCookie(), await again.text()]).toEqual([
    201,
    ["a=1", "b=2"],
    "1",
  ]);
  expect(await ask("POST", count, withId("one", "other"))).toMatch(/^409 .*another body/);
  const stranger = { headers: { "cadastre-operation": "one", authorization: "x" }, body: "body" };
  expect(await ask("POST", count, stranger)).toMatch(/^409 .*other credentials/);
  const crashing = async (served: Served) => (await count(served), void served.response.destroy());
  expect(await ask("POST", crashing)).toMatch(/^502 .*may have been applied/);
  expect(await ask("POST", crashing, withId("two"))).toMatch(/no receipt/);
  expect(await ask("POST", count, withId("two"))).toMatch(/^409 .*no receipt/);
  expect([service.heard.length, await ask("GET")]).toEqual([3, "200 1"]);
});

test("status 503 leaves the id free, and status 500 does not, as it may have had effects", async () => {
  const { ask, keyspace, service } = await start();
  const failing = (status: number) => async (served: Served) => {
    served.response.statusCode = status;
    return count(served);
  };
  expect(await ask("POST", failing(503), withId("one"))).toBe("503 1");
  expect(await ask("POST", count, withId("one"))).toBe("200 1");
  expect(await ask("POST", failing(500), withId("two"))).toBe("500 2");
  expect(await ask("POST", count, withId("two"))).toMatch(/^409 .*no receipt/);
  const cadastre = connect(endpoints);
  onTestFinished(() => cadastre.close());
  const routes = await cadastre.routes(keyspace);
  const post = () => routes.fetch("ada", { method: "POST", path: "/k/ada", operationId: "three" });
  service.handle = failing(503);
  const failure = await post();
  expect([failure.status, failure.headers.get("cadastre-uncommitted")]).toEqual([503, "1"]);
  service.handle = count;
  expect([await (await post()).text(), await (await post()).text()]).toEqual(["2", "2"]);
  service.handle = failing(429);
  const limited = await routes.fetch("ada", { method: "POST", path: "/k/ada" });
  expect([limited.status, limited.headers.get("cadastre-uncommitted")]).toEqual([429, null]);
});

test("an id stands for its whole body, also if the service answers before that has come", async () => {
  const { ask, listen, service } = await start();
  const answered = Promise.withResolvers<void>();
  service.server.removeAllListeners("request").on("request", ({ headers }, response) => {
    const put = fetch(`${String(headers["cadastre-state"])}/rows/a`, { method: "PUT" });
    void put.then(() => response.end("early", () => answered.resolve()));
  });
  const headers = { "cadastre-operation": "one" };
  const upload = request(`http://${listen}/k/ada`, { method: "POST", headers });
  upload.write("a");
  await answered.promise.then(() => holdFor(100));
  const answer = await once(upload.end("b".repeat(3 * MIB)), "response");
  expect(await text(answer[0] as IncomingMessage)).toBe("early");
  expect(await ask("POST", count, withId("one", "a"))).toMatch(/^409 .*another body/);
  expect(await ask("POST", count, withId("one", `a${"b".repeat(3 * MIB)}`))).toBe("200 early");
});

test("a keyspace that is created again without state is not served", async () => {
  const { ask, keyspace, service } = await start();
  await verbs.must(`keyspace delete ${keyspace} --purge-data --force --yes`);
  await eventually(() => verbs.must(`keyspace create ${keyspace} --kind hash --placement auto`));
  expect(await ask("POST")).toMatch(/^400 .*created again without state/);
  expect(service.heard).toEqual([]);
});

test("with --repeatable, a POST whose service has died runs again", async () => {
  const { ask, service } = await start(undefined, "--repeatable");
  const crashingOnce = async (served: Served) => {
    const answer = await count(served);
    if (service.heard.length === 1) served.response.destroy();
    return answer;
  };
  expect(await ask("POST", crashingOnce, { body: "x" })).toBe("200 1");
  expect(service.heard).toHaveLength(2);
});

test("a write whose caller has left is committed, and its repeat gets the response", async () => {
  const { ask, send, service } = await start();
  const leaving = new AbortController();
  service.handle = async (served) => (leaving.abort(), await holdFor(300), count(served));
  await send("POST", { ...withId("one"), signal: leaving.signal }).catch(() => {});
  expect(await ask("POST", count, withId("one"))).toBe("200 1");
  expect(service.heard).toHaveLength(1);
});

test("an alarm is a request, which no caller can forge, and only success ends it", async () => {
  const { ask, service } = await start();
  const handle = async (served: Served) => {
    const { request, response, state } = served;
    if (request.headers["cadastre-event"] !== "alarm")
      return void (await state("PUT", "/alarm", `${Date.now() + 200.5}\n`));
    if (service.heard.length === 2) response.statusCode = 404;
    return count(served);
  };
  await ask("POST", handle, { headers: { "cadastre-event": "alarm" } });
  await eventually(() => expect(service.heard).toHaveLength(3));
  await eventually(async () => expect(await ask("GET")).toBe("200 1"));
  const { headers, method, url } = there(service.heard[2]);
  expect([method, url, headers["cadastre-key"]]).toEqual(["POST", "/", "ada"]);
  expect(headers["cadastre-operation"]).toBe(service.heard[1]?.headers["cadastre-operation"]);
});

test("a response waits for the copies, and the proxy finds the receipt of a killed owner", async () => {
  const keyspace = await newKeyspace("--state --replicas 3 --lease 3s");
  const all = await Promise.all(["a", "b", "c"].map((id) => start(keyspace, "", id)));
  await eventually(async () => {
    const json = await verbs.must(`range list --keyspace ${keyspace} -o json`);
    expect(json.match(/"inSync": ?true/g)).toHaveLength(3);
  });
  expect(await there(all[0]).ask("POST")).toBe("200 1");
  const owner = there(all.find(({ service }) => service.heard.length > 0));
  const [front, frozen] = all.filter((one) => one !== owner) as [typeof owner, typeof owner];
  owner.service.handle = async (served) => {
    frozen.child.kill("SIGSTOP");
    void holdFor(1_000).then(() => [owner.child.kill("SIGKILL"), frozen.child.kill("SIGCONT")]);
    return count(served);
  };
  const response = await front.send("POST", { body: "x" });
  expect([response.status, await response.text()]).toEqual([200, "2"]);
  expect(owner.child.signalCode).toBe("SIGKILL");
  expect([front.service.heard, frozen.service.heard]).toEqual([[], []]);
});

test("flags and keyspaces that do not fit are refused by name", async () => {
  const [stateful, plain] = [await newKeyspace(), await newKeyspace("--replicas 1")];
  const base = `sidecar x --key-path /k/:key --listen ${await freeAddress()} --keyspace`;
  const own = `--data-dir unused --upstream 127.0.0.1:1`;
  const cases = {
    [`${stateful} --state --upstream 127.0.0.1:1`]: "Give --data-dir",
    [`${stateful} --memory keep ${own}`]: `keyspace ${stateful} has state`,
    [`${stateful} --memory keep --replicas 3 ${own}`]: "--replicas has no effect without --state",
    [`${plain} --memory keep --allow-unchecked-proxy ${own}`]: "unchecked-proxy has no effect",
    [`${plain} --state ${own}`]: "was created without state",
    [`new --state --replicas 2 --data-dir unused -- true`]: "--min-in-sync",
  };
  for (const [flags, message] of Object.entries(cases)) {
    const { exit, stderr } = await verbs.run(`${base} ${flags}`);
    expect([exit, stderr]).toEqual([2, expect.stringContaining(message)]);
  }
  const advised = await verbs.run(`${base} ${plain} --state --replicas 1 ${own}`);
  await verbs.must(there(/`cadastre (.*?)`/.exec(advised.stderr)?.[1]).replace("NAME", "advised"));
  expect(await (await start("advised")).ask("POST")).toBe("200 1");
  const { address } = await StateService.start();
  const taken = `--upstream ${address} --transfer-port ${address.replace(/.*:/, "")} --data-dir`;
  const { stderr } = await verbs.run(`${base} ${stateful} --state ${taken}`, freshFolder());
  expect(stderr).toMatch(/another process uses the port.*--transfer-port/);
});
