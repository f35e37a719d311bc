// Every shipped file that runs a sidecar under a supervisor tells it how long a stop may take.
import { readdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { parseDurationMs } from "../../src/cli/flags/arguments.ts";
import { DRAIN_MS, HOOK_TIMEOUT_MS } from "../../src/cli/sidecar/limits.ts";
import { leaveMsOf, relayMsOf } from "../../src/cli/sidecar/stop-budget.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const GRACE_SECONDS =
  /(?:terminationGracePeriodSeconds: |TimeoutStopSec=|stop_grace_period: )(\d+)/g;

/** Kubernetes counts a `preStop` hook toward the grace period, and sends SIGTERM after it. */
function preStopMsOf(text: string): number {
  return Number(/preStop:\s+exec: .*setTimeout\(.*, (\d+)\)/.exec(text)?.[1] ?? 0);
}

function withoutComments(file: string): string {
  return readFileSync(path.join(root, file), "utf8").replaceAll(/^ *#.*$/gm, "");
}

const files = readdirSync(path.join(root, "deploy"), { recursive: true, encoding: "utf8" })
  .map((name) => `deploy/${name}`)
  .concat("docker-compose.yml")
  .filter((file) => /\.(ya?ml|service)$/.test(file))
  .filter((file) => /(^ *- |cadastre |command: \[?)sidecar\b/m.test(withoutComments(file)));

test("the files that run a sidecar are found", () => {
  expect(files.toSorted((a, b) => a.localeCompare(b))).toEqual([
    "deploy/kubernetes/deployment.yaml",
    "deploy/kubernetes/sidecar.yaml",
    "deploy/kubernetes/state.yaml",
    "deploy/systemd/cadastre-sidecar.service",
  ]);
});

// A quiet sidecar closes its port a second after its hand-over, and a Service may learn later than
// that of a pod that is being deleted.
test.each(files.filter((file) => file.includes("kubernetes")))(
  "%s keeps its port open until the Service has dropped the pod",
  (file) => expect(preStopMsOf(withoutComments(file))).toBeGreaterThanOrEqual(5_000),
);

test.each(files)("%s gives the sidecar its grace period, which covers a whole stop", (file) => {
  const text = withoutComments(file);
  const graces = [...text.matchAll(GRACE_SECONDS)].map((match) => 1_000 * Number(match[1]));
  const stopTimeoutMs = parseDurationMs(/--stop-timeout[= ](\S+)/.exec(text)?.[1] ?? "");
  expect(graces).toEqual([preStopMsOf(text) + stopTimeoutMs]);

  // The steps under "Stops" in docs/build/timeouts.md, with the default times.
  expect(text).not.toMatch(/--drain|--hook-timeout/);
  const times = { drainMs: DRAIN_MS, stopTimeoutMs };
  const afterTurnsMs = leaveMsOf(times) + DRAIN_MS;
  const afterHungHooksMs = leaveMsOf(times) / 2 + 2 * DRAIN_MS + HOOK_TIMEOUT_MS + DRAIN_MS;
  const portMs = 5_000 + DRAIN_MS / 2 + DRAIN_MS;
  const closedMs = Math.max(afterTurnsMs + portMs, afterHungHooksMs + portMs, relayMsOf(times));
  expect(closedMs + DRAIN_MS).toBeLessThan(stopTimeoutMs);
});

test("a sidecar with state is shipped only as a StatefulSet with volumes", () => {
  const stateful = files.filter((file) => /--state\b/.test(withoutComments(file)));
  expect(stateful).toEqual(["deploy/kubernetes/state.yaml"]);
  const text = withoutComments("deploy/kubernetes/state.yaml");
  expect(text).toMatch(/kind: StatefulSet[^]*volumeClaimTemplates:\s+- metadata: { name: data }/);
  expect(text).not.toContain("emptyDir");
});
