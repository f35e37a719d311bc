// The state URL with the usual HTTP clients of five languages, on a machine that has a proxy.
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import path from "node:path";
import { afterEach, expect, onTestFinished, test } from "vitest";
import { BINARY } from "../../kit/processes/builds.ts";
import { outputOf, startProgram } from "../../kit/processes/child.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freeAddress } from "../../kit/processes/ports.ts";
import { Verbs } from "../../kit/processes/verbs.ts";
import { findPython } from "../foreign/python.ts";

const CLIENTS = path.join(import.meta.dirname, "clients");
const NAME = "a b+c/../d%?#&=";
const { endpoints } = await RealCluster.start(1);
const python = await findPython("requests");
let count = 0;

afterEach(cleanUp);

/** By client: a command that writes a row, which is still to be told how to encode its name. */
async function buildClients(): Promise<Record<string, string[]>> {
  const built = freshFolder();
  const go = path.join(built, "put");
  await outputOf(startProgram("go", ["build", "-o", go, path.join(CLIENTS, "put.go")]));
  await outputOf(startProgram("javac", ["-d", built, path.join(CLIENTS, "Put.java")]));
  return {
    urllib: [python, path.join(CLIENTS, "put.py"), "urllib"],
    requests: [python, path.join(CLIENTS, "put.py"), "requests"],
    HttpClient: ["java", "-cp", built, "Put", "HttpClient"],
    HttpURLConnection: ["java", "-cp", built, "Put", "HttpURLConnection"],
    go: [go],
  };
}

function curl(name: string): string[] {
  return ["curl", "-s", "-X", "PUT", "-d", "value", `$URL/rows/${name}`];
}

/** It answers as a proxy does that cannot reach a port. */
async function startProxy() {
  const heard: string[] = [];
  const server = createServer(({ url = "" }, response) => {
    heard.push(url);
    response.writeHead(503).end();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const { port } = server.address() as AddressInfo;
  return { heard, port, url: `http://127.0.0.1:${port}` };
}

/** Returns a function that has the service run a command, and tells what has come of it. */
async function startService(env: Record<string, string>) {
  const listen = await freeAddress();
  const name = `ks${++count}`;
  const line = `sidecar ${name} --keyspace ${name} --key-path /:key --listen ${listen} -o json`;
  const own = ["--state", "--replicas", "1", "--data-dir", freshFolder(), "--timeout", "30s"];
  const command = ["--", process.execPath, path.join(CLIENTS, "service.mjs")];
  const verbs = new Verbs(BINARY, endpoints, { env });
  await verbs.spawn(line, ...own, ...command).says('"event":"listening"');
  return async (words: readonly string[]) => {
    const url = `http://${listen}/key${++count}`;
    const response = await fetch(url, { method: "POST", body: JSON.stringify(words) });
    const text = await response.text();
    return { status: response.status, text, rows: await (await fetch(url)).json() };
  };
}

test("every client reaches its state past any proxy, which other hosts keep", async () => {
  const { heard, port, url } = await startProxy();
  const clients = Object.values(await buildClients());
  const commands = clients.map((words) => [...words, "exact", "$URL", NAME]);
  commands.push(curl(encodeURIComponent(NAME)));
  const java = `-Dhttp.proxyHost=127.0.0.1 -Dhttp.proxyPort=${port} -Dhttp.nonProxyHosts=inner`;
  const socks = `-DsocksProxyHost=127.0.0.1 -DsocksProxyPort=${port}`;
  const settings: Record<string, string>[] = [
    { http_proxy: url, NO_PROXY: "inner other", NODE_USE_ENV_PROXY: "1", JAVA_TOOL_OPTIONS: java },
    { HTTP_PROXY: url, ALL_PROXY: url, no_proxy: "inner", NODE_USE_ENV_PROXY: "1" },
    { all_proxy: url, no_proxy: "", JAVA_TOOL_OPTIONS: socks },
  ];
  for (const env of settings) {
    const run = await startService(env);
    for (const words of commands)
      expect(await run(words), words.join(" ")).toEqual({ status: 200, text: "", rows: [NAME] });
    await run(["curl", "-s", `http://localhost:${port}/other`]);
    expect(heard.splice(0)).toEqual([`http://localhost:${port}/other`]);
  }
}, 180_000);

test("no client resolves the dots and slashes of a name", async () => {
  const clients = Object.values(await buildClients());
  const run = await startService({});
  const script = "fetch(process.argv[1], { method: 'PUT' })";
  for (const name of ["notes/../balance", "../../x", "..", "a//./b/"]) {
    const commands = clients.map((words) => [...words, "usual", "$URL", name]);
    commands.push(curl(name), [process.execPath, "-e", script, `$URL/rows/${name}`]);
    for (const words of commands)
      expect(await run(words), words.join(" ")).toEqual({ status: 200, text: "", rows: [name] });
  }
}, 180_000);

test("a name that a client's usual encoding leaves ambiguous fails the request", async () => {
  const { go = [], HttpClient = [], requests = [] } = await buildClients();
  const run = await startService({});
  const commands = [
    [...requests, "joined", "$URL", "notes/../balance"],
    [...go, "joined", "$URL", "notes/../balance"],
    [...go, "usual", "$URL", "a&b"],
    [...HttpClient, "usual", "$URL", "a b"],
    [...HttpClient, "exact", "$URL", "x".repeat(40_000)],
    [...go, "usual", "$URL", "a+b"],
    [...curl(""), "--request-target", "$URL/rows/a b"],
  ];
  for (const words of commands)
    expect(await run(words), words.join(" ")).toMatchObject({ status: 502, rows: [] });
}, 180_000);
