// Real servers and routers with few descriptors or a small heap, under clients that take too much.
import { readdirSync } from "node:fs";
import { afterEach, expect, test } from "vitest";
import { METHODS } from "../../../src/common/wire/methods.ts";
import { rawSession, rawStream, silentSocket, UNFINISHED_UPLOAD } from "../grpc/crowding.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import { start } from "../../kit/processes/child.ts";
import { cleanUp } from "../../kit/processes/cleanups.ts";
import { freeAddresses } from "../../kit/processes/ports.ts";
import { residentBytes } from "../../kit/processes/usage.ts";
import { until } from "../../kit/processes/waiting.ts";
import { isReady, startLoneServer } from "./lone-server.ts";

const FEW_DESCRIPTORS = ["sh", "-c", 'ulimit -n 256 && exec "$@"', "sh"];
const MIB = 1024 * 1024;

afterEach(cleanUp);

async function expectVerb(address: string, ...words: string[]): Promise<void> {
  const verb = start(BINARY, [...words, "--endpoints", address, "--timeout", "20s"]);
  expect((await verb.ended).code, verb.output()).toBe(0);
}

test("under ulimit -n 256, leaked connections stop neither a server nor a router", async () => {
  // Small checkpoints, so that the server opens files while the connections are there.
  const env = { CADASTRE_STORAGE_CHECKPOINT_BYTES_MIN: "1024" };
  const server = await startLoneServer({ by: FEW_DESCRIPTORS, env });
  const [grpc = "", http = ""] = await freeAddresses(2);
  const flags = ["--listen", grpc, "--http", http, "--endpoints", server.grpc];
  const router = start(BINARY, ["router", ...flags], { by: FEW_DESCRIPTORS });
  await until(() => isReady(http), "the router is ready");
  for (const address of [server.grpc, server.http, grpc, http]) {
    for (let count = 0; count < 300; count++) await silentSocket(address);
  }
  const splitKeys = Array.from({ length: 200 }, (_, at) => `key-${1_000 + at}`);
  await expectVerb(server.grpc, "keyspace", "create", "k", "--split-at", splitKeys.join(","));
  await server.running.says("checkpoint");
  await start(BINARY, ["route", "a", "--keyspace", "k", "--endpoints", grpc]).says("key-1000");
  for (const [running, address] of [
    [server.running, server.http],
    [router, http],
  ] as const) {
    await until(() => isReady(address), "it is still ready");
    expect(readdirSync(`/proc/${running.pid}/fd`).length).toBeLessThan(200);
    expect(running.output()).toMatch(/connection ?limit ?reached/i);
  }
});

test("a thousand stalled uploads on one connection take bounded memory", async () => {
  const server = await startLoneServer({ env: { NODE_OPTIONS: "--max-old-space-size=128" } });
  const before = residentBytes(server.running.pid);
  const session = rawSession(server.grpc);
  let sent = 0;
  const uploads = Array.from({ length: 1_000 }, () => {
    const { stream } = rawStream(session, METHODS.directory.lookup.path);
    stream.write(UNFINISHED_UPLOAD, () => sent++);
    return stream;
  });
  await until(() => sent === uploads.length, "all is sent or refused", 90_000);
  expect(residentBytes(server.running.pid) - before).toBeLessThan(400 * MIB);
  // 80 MiB hold 83 of them. Node's HTTP/2 library may also close the whole connection.
  await until(() => uploads.filter(({ closed }) => !closed).length <= 83, "the rest is refused");
  await expectVerb(server.grpc, "keyspace", "create", "k");
});
