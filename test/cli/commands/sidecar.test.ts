// The mistakes in a sidecar's or gateway's flags, which are reported before anything is opened.

import { expect, test } from "vitest";
import { loadCommands } from "../../../src/cli/command-loaders.ts";
import { PROCESS_WORLD } from "../../../src/cli/connect.ts";
// The verbs load this on demand, which would count toward the first test's time.
import "../../../src/cli/verbs/sidecar/run.ts";
import { run } from "../run-cli.ts";

const GATEWAY = "gateway --keyspace t --listen 127.0.0.1:8000";
const UNSTATED =
  "sidecar a --keyspace t --key-path /t/:key --listen 127.0.0.1:8001 --upstream 127.0.0.1:3001";
const SIDECAR = `${UNSTATED} --memory keep`;
const WORLD = { ...PROCESS_WORLD, connect: () => Promise.reject(new Error("it has connected")) };

test.each([
  [GATEWAY, "Give one of --key-path"],
  [`${GATEWAY} --key-path /t`, "--key-path: "],
  [`${GATEWAY} --key-header Host`, "use --key-host"],
  [`${GATEWAY} --key-header cadastre-key`, "--key-header: "],
  [`${GATEWAY} --key-path /t --key-path /t/:key`, "--key-path: "],
  [`${GATEWAY} --key-header = --key-header t`, "--key-header: "],
  [`${GATEWAY} --key-query = --key-query t`, "--key-query: "],
  [`${GATEWAY} --key-cookie t --key-cookie = --key-cookie u`, "--key-cookie: "],
  [`${SIDECAR} --key-path /ws/:key --hooks-path /t`, "a path of their own"],
  [`${SIDECAR} --key-host --key-query =`, "--key-query: "],
  [`${SIDECAR} --listen 0.0.0.0:8001`, "Give --advertise"],
  [`${SIDECAR} --advertise [::]:8001`, "cannot dial [::]:8001"],
  [`${SIDECAR} --upstream localhost:8001`, "own --listen"],
  [`${SIDECAR} --http 0.0.0.0:3001`, "own --http"],
  [`${SIDECAR} --upstream http://localhost:3001`, "without a scheme"],
  [`${SIDECAR} --upstream a@localhost:3001`, "a host name or an IP address"],
  [`${SIDECAR} --listen-tls required`, "needs a certificate"],
  [`${SIDECAR} --health-path healthz`, "begins with /"],
  [`${SIDECAR} --hooks-path /`, "a path of their own"],
  [`${SIDECAR} --hooks-path /t`, "a path of their own"],
  [`${SIDECAR} --hooks-path /hooks?a=1`, "without ? or #"],
  [`${SIDECAR} --max-connections 0`, "from 1 to"],
  [`${SIDECAR} --max-replay 1GiB`, "128MiB"],
  [`${SIDECAR} --max-replay 0B`, "--max-replay"],
  [`${SIDECAR} --drain 25h`, "at most 1d"],
  [`${SIDECAR} --stop-timeout 25h`, "at most 1d"],
  [`${SIDECAR} --stop-timeout 0s`, "--stop-timeout"],
  [`${SIDECAR} --memory eager`, "lazy, preloaded, keep"],
  [UNSTATED, "Give --memory keep if it caches nothing that changes, or --hooks-path"],
  [`${UNSTATED} -- app`, "must be told what the service keeps in memory"],
  [`${UNSTATED} --memory lazy`, "--memory lazy needs a command"],
  [`${SIDECAR} --memory preloaded`, "needs a command"],
  [`${SIDECAR} --memory lazy --keep-memory`, "contradicts"],
  [`${SIDECAR} --memory preloaded --hooks-path /hooks -- app`, "acquired hook"],
  [SIDECAR.replace(/ --upstream.*/, ""), "has no service"],
  [`${SIDECAR} python3 app.py`, "command last, after --"],
  [`${SIDECAR} --zone eu west -- python3 app.py`, '"west"'],
  [`${SIDECAR} -- `, "command is empty"],
])("%s exits 2 with one line", async (line, said) => {
  const words = line.split(" ");
  const { exitCode, stderr } = await run(words, await loadCommands(words, WORLD));
  expect(stderr.trimEnd().split("\n")).toEqual([expect.stringContaining(said)]);
  expect(exitCode).toBe(2);
});
