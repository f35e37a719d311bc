// Real processes whose output fails: services keep serving and stop in order, other verbs end.
import path from "node:path";
import { afterEach, expect, test } from "vitest";
import type { Client } from "../../../src/library/client/client.ts";
import { connect } from "../../../src/library/client/grpc/process-client.ts";
import { onCleanup } from "../grpc/harness.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import { type Running, start } from "../../kit/processes/child.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { freeAddresses, freeClusterPort, freePorts } from "../../kit/processes/ports.ts";
import { until } from "../../kit/processes/waiting.ts";
import { isReady, startLoneServer } from "./lone-server.ts";

const TO_FULL_DISK = ["sh", "-c", 'exec "$@" >/dev/full', "sh"];

afterEach(cleanUp);

async function expectOrderlyStop(running: Running): Promise<void> {
  running.child.kill("SIGTERM");
  await until(() => running.child.exitCode !== null, "it ends");
  expect(running.child.exitCode).toBe(0);
}

function clientOf(address: string): Client {
  const client = connect([address], { defaultDeadlineMs: 20_000 });
  onCleanup(() => client.close());
  return client;
}

test("a server and a router serve and stop with their log on a full disk", async () => {
  const server = await startLoneServer({ by: TO_FULL_DISK });
  const [grpc = "", http = ""] = await freeAddresses(2);
  const flags = ["--listen", grpc, "--http", http, "--endpoints", server.grpc];
  const router = start(BINARY, ["router", ...flags], { by: TO_FULL_DISK });
  await until(() => isReady(http), "the router is ready");
  for (const running of [router, server.running]) {
    await expectOrderlyStop(running);
    expect(running.stderr()).toMatch(/^cadastre: cannot write to standard output \(ENOSPC\).*\n$/);
  }
});

test("a verb that cannot print its answer fails in one line", async () => {
  const verb = start(BINARY, ["explain", "error"], { by: TO_FULL_DISK });
  expect((await verb.ended).code).toBe(1);
  expect(verb.stderr()).toMatch(/^cadastre: cannot write to standard output \(ENOSPC\)\. .*\n$/);
});

test("a development cluster outlives the reader of its output", async () => {
  const port = await freeClusterPort();
  const flags = ["--servers", "1", "--base-port", String(port), "--data-dir", freshFolder()];
  const dev = start(BINARY, ["dev", ...flags]);
  dev.child.stdout?.destroy();
  dev.child.stderr?.destroy();
  await until(() => isReady(`127.0.0.1:${port + 2}`), "the server is ready");
  await expectOrderlyStop(dev);
});

test.each([
  ["node run", "--address"],
  ["demo node", "--listen"],
])("%s outlives its reader, and releases", async (verb, addressFlag) => {
  const server = await startLoneServer();
  const cli = (...words: string[]): Running =>
    start(BINARY, [...words, "--endpoints", server.grpc, "--timeout", "20s"]);
  expect((await cli("keyspace", "create", "k", "--lease", "5m").ended).code).toBe(0);
  const [port] = await freePorts(1);
  const flags = ["--data-dir", path.join(freshFolder(), "n1"), addressFlag, `127.0.0.1:${port}`];
  const node = cli(...verb.split(" "), "n1", ...flags);
  await node.says("session open");
  node.child.stdout?.destroy();
  node.child.stderr?.destroy();
  expect((await cli("grant", "--all", "--to", "n1", "--keyspace", "k").ended).code).toBe(0);
  const client = clientOf(server.grpc);
  const range = async () => {
    for await (const record of client.scan({ keyspace: "k" })) return record;
    throw new Error("the keyspace has no range");
  };
  await until(async () => (await range()).acceptedEpoch > 0, "the node accepts the range");
  expect(node.child.exitCode).toBeNull();
  await expectOrderlyStop(node);
  expect((await range()).descriptor.owner).toBeUndefined();
});
