// A node with an https:// address in a cluster of release 0.2.0, and clients of both builds.
import { once } from "node:events";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import path from "node:path";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { connect } from "../../src/index.ts";
import { TlsFiles } from "../../src/common/tls/tls-files.ts";
import { moduleOf, releasedBuild } from "../kit/processes/builds.ts";
import { cleanUp } from "../kit/processes/cleanups.ts";
import { WAIT_MS } from "../kit/processes/waiting.ts";
import { Pki } from "../tls/pki.ts";
import { DevCluster } from "./dev-cluster.ts";

const pki = await Pki.create();
afterAll(async () => {
  await cleanUp();
  pki.remove();
});

test("0.2.0's servers pass a TLS address on, and no client uses it", async () => {
  const build = await releasedBuild("0.2.0");
  const inFolder = (name: string) => path.join(pki.dir, name);
  pki.write(pki.authority.cert, inFolder("ca.pem"));
  pki.write(pki.authority.key, inFolder("ca-key.pem"));
  const cluster = await DevCluster.start(build, inFolder("dev"), undefined, ["--tls", pki.dir]);
  const endpoints = cluster.file.servers.map(({ grpc }) => grpc);
  const options = { tls: await pki.issue("admin/root"), timeoutMs: WAIT_MS };
  const logged: string[] = [];
  const log = (_: object, message: string) => logged.push(message);
  const today = connect(endpoints, {
    ...options,
    logger: { debug: log, info: log, warn: log, error: log },
  });
  const old = moduleOf<{ connect: typeof connect }>(build, "index.js").connect(endpoints, options);
  const files = new TlsFiles(await pki.issue("node/a"));
  const server = createServer({ ...files.current.options, requestCert: true });
  onTestFinished(async () => {
    server.close();
    await Promise.all([today.close(), old.close()]);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  await today.ensureKeyspace("kv", { data: "none", partitions: 1 });
  const node = await today.join({
    id: "a",
    address: `https://127.0.0.1:${(server.address() as AddressInfo).port}`,
    dataDir: inFolder("a"),
    leaveOnSignals: false,
    leaveTimeoutMs: 100,
  });
  server.on(
    "request",
    node.http(() => "served"),
  );

  // These servers have no revocation list to give.
  const own = await today.routes("kv");
  const refusal = () => own.fetch("k", { deadlineMs: 300 }).catch(String);
  await expect.poll(refusal, { timeout: WAIT_MS }).toContain("their revocation list");
  expect(logged).toContain("revocations unavailable");
  const routes = await old.routes("kv");
  await expect.poll(() => routes.peek("k")?.address, { timeout: WAIT_MS }).toMatch(/^https:127/);
  const failure = () => routes.fetch("k", { method: "POST", deadlineMs: 300 }).catch(String);
  await expect.poll(failure, { timeout: WAIT_MS }).toContain("not host:port");
});
