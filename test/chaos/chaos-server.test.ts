import { mkdtempSync, rmSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import { afterAll, expect, test } from "vitest";
import { ChaosServer, type Processes } from "./chaos-server.ts";
import type { Violation } from "./checks/violation.ts";

const logFolder = mkdtempSync(path.join(os.tmpdir(), "cadastre-test-"));
afterAll(() => rmSync(logFolder, { recursive: true, force: true }));

function fakeServer() {
  const acts: string[] = [];
  const violations: Violation[] = [];
  const processes: Processes = {
    dir: logFolder,
    dataDir: () => logFolder,
    pid: () => 0,
    isRunning: () => acts.at(-1) === "started",
    startServer: () => Promise.resolve().then(() => void acts.push("started")),
    signal: (_id, signal) => {
      acts.push("killed");
      queueMicrotask(() => server.onEnded(null, signal));
    },
  };
  const server = new ChaosServer({ id: 1, processes, logFolder, violations });
  return { acts, server, violations };
}

test("a server runs once, not while somebody is at its files, and never after it has retired", async () => {
  const { acts, server, violations } = fakeServer();
  const wipe = (): void => void acts.push("wiped");
  await Promise.all([server.start(), server.start(), server.restart(wipe), server.start()]);
  await Promise.all([server.retire(), server.start()]);
  expect(acts).toEqual(["started", "killed", "wiped", "started", "killed"]);
  expect(violations).toEqual([]);
});

test.each([
  { how: "for its fault", says: "no space\n", code: 1, accusations: 0 },
  { how: "without a word", says: "", code: 1, accusations: 1 },
  { how: "as for a bug", says: "no space\n", code: 70, accusations: 1 },
  { how: "for something else", says: "damaged\n", code: 1, accusations: 2 },
])("an ailing server that ends $how is accused $accusations times", (one) => {
  const { server, violations } = fakeServer();
  server.ail(/no space/);
  server.log.hear(one.says);
  server.onEnded(one.code, null);
  expect(violations).toHaveLength(one.accusations);
});

test("an excuse ends with its fault", () => {
  const { server, violations } = fakeServer();
  server.ail(/no space/);
  server.log.hear("no space\n");
  server.recover();
  server.log.hear("no space\n");
  server.onEnded(1, null);
  expect(violations.map(({ what }) => what)).toEqual([
    "server 1 logs no space",
    "server 1 has ended by itself (exit code 1)",
  ]);
});
