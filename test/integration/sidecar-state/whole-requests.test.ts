// A call to the state URL that fails, however it does, leaves no half request behind.
import { once } from "node:events";
import { connect } from "node:net";
import path from "node:path";
import { afterEach, expect, test } from "vitest";
import { ProxyCheck } from "../../../src/cli/sidecar/state/proxy-settings.ts";
import { eventually } from "../../cli/sidecar/support.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import { start, startProgram } from "../../kit/processes/child.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freeAddress } from "../../kit/processes/ports.ts";
import { Verbs } from "../../kit/processes/verbs.ts";
import { holdFor } from "../../kit/processes/waiting.ts";
import { count, type Served, StateService } from "./service.ts";

const SERVICE = path.join(import.meta.dirname, "clients/service.mjs");
const { endpoints, inProcessVerbs } = await RealCluster.start(1);
let keyspaceCount = 0;

afterEach(cleanUp);

async function spawnSidecar(words: readonly string[], env = {}, by: string[] = []) {
  const listen = await freeAddress();
  const name = `ks${++keyspaceCount}`;
  const terms = "--kind hash --state --replicas 1 --placement auto --partitions 1";
  await inProcessVerbs.must(`keyspace create ${name} ${terms}`);
  const line = `sidecar ${name} --keyspace ${name} --key-path /:key --listen ${listen} -o json`;
  const own = ["--state", "--data-dir", freshFolder(), "--timeout", "30s"];
  const running = new Verbs(BINARY, endpoints, { by, env }).spawn(line, ...own, ...words);
  return { running, url: `http://${listen}/ada` };
}

async function startScripted() {
  const service = await StateService.start();
  const { running, url } = await spawnSidecar(["--upstream", service.address]);
  await running.says('"event":"listening"');
  const send = (method: string, handle: StateService["handle"] = count) => {
    service.handle = handle;
    return fetch(url, { method });
  };
  const ask = async (method: string, handle?: StateService["handle"]) => {
    const response = await send(method, handle);
    return `${response.status} ${await response.text()}`;
  };
  return { ask, send, service };
}

/** Sends the pieces as they are, one packet each, and resolves with the start of the answer. */
async function sendRaw({ request }: Served, pieces: readonly string[]): Promise<string> {
  const { pathname, port, search } = new URL(String(request.headers["cadastre-state"]));
  const socket = connect({ host: "127.0.0.1", port: Number(port), noDelay: true });
  let answer = "";
  socket.on("data", (chunk) => (answer += String(chunk)));
  const closed = once(socket, "close");
  for (const piece of pieces) {
    socket.write(piece.replace("URL", pathname + search).replace("PATH", pathname));
    if (pieces.length > 1) await holdFor(50);
  }
  await closed;
  return answer;
}

/** The sidecar reads the head and the later call from two sockets, in either order. */
async function untilRefused({ state }: Served): Promise<void> {
  await eventually(async () => expect((await state("PUT", "/rows/credit")).status).toBe(410));
}

test("a write after the response has begun voids the commit, or breaks the stream", async () => {
  const { ask, send, service } = await startScripted();
  const late = (status: number) => async (served: Served) => {
    await count(served);
    served.response.writeHead(status).write("working");
    await untilRefused(served);
  };
  expect(await ask("POST", late(200))).toMatch(/^502 .*after its response had begun.*stateCall/);
  expect(await ask("POST", late(409))).toBe("409 working");
  const begun = Promise.withResolvers<void>();
  const streamed = await send("POST", async ({ response, state }) => {
    response.write("working");
    await begun.promise;
    await state("PUT", "/rows/count", "7");
  });
  begun.resolve();
  await expect(streamed.text()).rejects.toThrow("terminated");
  const bodyless = ask("POST", async (served) => {
    served.response.flushHeaders();
    await holdFor(50);
    await untilRefused(served);
  });
  // The sidecar holds a head back for a moment, in which it can still answer with its own error.
  expect(await bodyless.catch(String)).toMatch(/^502 .*stateCall|terminated/);
  expect(await ask("GET")).toBe("200 0");

  const alarms: string[] = [];
  await ask("POST", async (served) => {
    if (served.request.headers["cadastre-event"] !== "alarm")
      return void (await served.state("PUT", "/alarm", "0"));
    alarms.push(await count(served));
    served.response.write("working");
    if (alarms.length === 1) await untilRefused(served);
  });
  await eventually(() => expect(service.heard.length).toBe(8));
  await eventually(async () => expect(await ask("GET")).toBe("200 1"));
  expect(alarms).toEqual(["1", "1"]);
});

test("an ambiguous name, and a call that is not HTTP, void the request", async () => {
  const { ask } = await startScripted();
  const rest = " HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n";
  const targets = ["/a+b", "/a&b", "/a&", "/a#b", "?prefix=a&prefix=b", "&call="];
  const calls = [
    ...targets.map((target) => [`GET URL/rows${target}${rest}`]),
    [`PUT PATHrows/a?call=${rest}`],
    [`GET PATH?${rest}`],
    [`DELETE URL/alarm&at=1${rest}`],
    [`PUT URL/rows/a b${rest}`],
    ["PUT URL/rows/", `${"x".repeat(20_000)}${rest}`],
    ["PUT URL/rows/a HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\na", "é"],
  ];
  for (const pieces of calls) {
    let answer = "";
    const careless = async (served: Served) => {
      await count(served);
      answer = await sendRaw(served, pieces);
    };
    expect(await ask("POST", careless), pieces[0]).toMatch(/^502 .*stateCall/);
    expect(answer).toContain("400 Bad Request");
  }
  const exact = async (served: Served) => {
    for (const name of ["..", "%2E", "a%2Bb", "a%20b", "a/../b?c=d\\"])
      await sendRaw(served, [`PUT URL/rows/${name}${rest}`]);
    const listed = await served.state("GET", "/rows?after=");
    const { rows } = (await listed.json()) as { rows: { name: string }[] };
    return rows.map(({ name }) => name).join();
  };
  expect(await ask("POST", exact)).toBe("200 .,..,a b,a+b,a/../b?c=d\\");
  // Clients add parameters to the URL's query, encode it anew, or replace it.
  const listings = [
    "URL/rows?prefix=a%2B&limit=1",
    "URL/rows&prefix=a%2B",
    "URL/rows&after=a+b&prefix=a%2B",
    "PATH?after=a&call=%2Frows%3Fprefix%3Da%2B",
    "PATH?prefix=a%2B",
  ];
  for (const target of listings) {
    const answer = await ask("GET", (served) => sendRaw(served, [`GET ${target}${rest}`]));
    expect(answer, target).toContain('{"rows":[{"name":"a+b","utf8":"","base64":""}],"next":null}');
  }
});

test("a started service gets past a proxy, and another is refused until it does", async () => {
  const env = { http_proxy: `http://${await freeAddress()}`, NODE_USE_ENV_PROXY: "1" };
  const lists = { no_proxy: "inner", NO_PROXY: undefined };
  const started = await spawnSidecar(["--", process.execPath, SERVICE], { ...env, ...lists });
  await started.running.says('"event":"listening"');
  expect(await (await fetch(started.url)).text()).toBe("[]");
  const upstream = await freeAddress();
  const own = { ...env, ...lists, PORT: upstream.split(":")[1] };
  await start(SERVICE, [], { env: own }).says("service is up");
  const { running } = await spawnSidecar(["--upstream", upstream]);
  await running.says("add 127.0.0.1 to no_proxy for the service");
  expect((await running.ended).code).toBe(2);
});

test("a service that the sidecar cannot see is refused, unless a flag says so", async () => {
  const { address } = await StateService.start();
  const hidden = ["unshare", "--map-root-user", "--pid", "--fork", "--kill-child", "--mount-proc"];
  const refused = await spawnSidecar(["--upstream", address], {}, hidden);
  await refused.running.says("give --allow-unchecked-proxy");
  expect((await refused.running.ended).code).toBe(2);
  const flags = ["--upstream", address, "--allow-unchecked-proxy"];
  const allowed = await spawnSidecar(flags, {}, hidden);
  await allowed.running.says('"event":"listening"');
  expect(await (await fetch(allowed.url, { method: "POST" })).text()).toBe("1");
});

test("no request succeeds at a service that was restarted with a proxy", async () => {
  const upstream = await freeAddress();
  const serve = async (env: NodeJS.ProcessEnv) => {
    const service = start(SERVICE, [], { env: { ...env, PORT: upstream.split(":")[1] } });
    await service.says("service is up");
    return service;
  };
  const first = await serve({});
  const { running, url } = await spawnSidecar(["--upstream", upstream]);
  await running.says('"event":"listening"');
  const put = ["curl", "-s", "-X", "PUT", "-d", "value", "$URL/rows/a"];
  const write = () => fetch(url, { method: "POST", body: JSON.stringify(put) });
  expect((await write()).status).toBe(200);
  await first.stop("SIGKILL");
  await serve({ http_proxy: `http://${await freeAddress()}`, no_proxy: "inner" });
  // The sidecar may have noticed the proxy, and closed its port.
  expect(
    await write().then(
      ({ ok }) => ok,
      () => false,
    ),
  ).toBe(false);
  await running.says("add 127.0.0.1 to no_proxy for the service");
});

test("a service that has written its title over its environment counts as unseen", async () => {
  const address = await freeAddress();
  const script = `$0 = "server"; $| = 1; $port = IO::Socket::INET->new(LocalAddr => "${address}",
    Listen => 1); print "up\\n"; sleep`;
  await startProgram("perl", ["-MIO::Socket::INET", "-e", script]).says("up");
  const errorFor = (allowUncheckedProxy: boolean) =>
    new ProxyCheck({ env: {}, isChild: true, allowUncheckedProxy }).error(address);
  expect(errorFor(false)?.message).toContain("cannot see the service's variables");
  expect(errorFor(true)).toBeUndefined();
});

test("a service is judged by its own environment, also after it was replaced", async () => {
  const address = await freeAddress();
  const script = `net.createServer().listen(${address.split(":")[1]}, "127.0.0.1", () =>
      console.log("up"))`;
  const serve = async (env: NodeJS.ProcessEnv) => {
    const service = startProgram(process.execPath, ["-e", script], { env, isEnvWhole: true });
    await service.says("up");
    return service;
  };
  const check = new ProxyCheck({ env: { http_proxy: "http://proxy.invalid" }, isChild: false });
  const first = await serve({});
  expect(check.error(address)).toBeUndefined();
  await first.stop("SIGKILL");
  expect(check.error(address)).toBeUndefined();
  await serve({ all_proxy: "http://proxy.invalid" });
  expect(check.error(address)?.message).toContain("all_proxy would send");
});
