/**
 * The service that a sidecar runs is killed. The time ends when every range that it owned has been
 * served again. Each kill has its own keyspace and sidecars, because a range that is present at
 * several crashes becomes a suspect and waits.
 */

import { connect } from "../../../src/index.ts";
import { temporaryFolder } from "../../kit/processes/cleanups.ts";
import { delay, until } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import type { Bench, Finding, Scenario } from "../bench.ts";
import { atMost, overRounds } from "../report/results.ts";
import { BARE, listen, verb, WAIT_MS } from "./scenario.ts";

const RANGES = 64;
const SERVICE = ["sh", "-c", 'exec "$0" "$1" "$PORT"', process.execPath, BARE];

export const serviceFailover: Scenario = {
  name: "service-failover",
  rows: [
    {
      name: "service-failover",
      what: "a service that its sidecar runs is killed, until all its ranges are served again",
      unit: "s",
      floor: atMost(1),
      aim: atMost(0.2),
    },
    {
      name: "service-failover-restart",
      what: "the same, if the other service has served those ranges before, and is restarted first",
      unit: "s",
    },
  ],
  async run(bench): Promise<readonly Finding[]> {
    const [fresh, stale] = [[] as number[], [] as number[]];
    for (let kill = 0; kill < bench.sizes.kills; kill++) {
      fresh.push(await measure(bench, `service-failover-${kill}`, false));
      stale.push(await measure(bench, `service-restart-${kill}`, true));
    }
    const note = `${fresh.length} kills; two sidecars with default flags share ${RANGES} ranges`;
    return [
      { ours: overRounds(fresh), peer: undefined, note },
      { ours: overRounds(stale), peer: undefined, note: "" },
    ];
  },
};

async function measure(bench: Bench, keyspace: string, isStale: boolean): Promise<number> {
  const startSidecar = (id: string) =>
    listen(bench, (port) => [
      ...verb(bench, `sidecar ${id} --keyspace ${keyspace} --key-path /tenants/:key -o json`),
      `--listen=127.0.0.1:${port}`,
      `--data-dir=${temporaryFolder(id, bench.cleanups)}`,
      "--memory=lazy",
      "--",
      ...SERVICE,
    ]);
  const all = Array.from({ length: 15 * RANGES }, (_, at) => `tenant-${at}`);
  const first = await startSidecar(`${keyspace}-a`);
  if (isStale) for (const key of all) await get(`http://127.0.0.1:${first.port}/tenants/${key}`);
  const second = await startSidecar(`${keyspace}-b`);
  // The first sidecar has served keys that go to the second.
  const [front, victim] = isStale ? [first, second] : [second, first];
  const victimId = `${keyspace}-${isStale ? "b" : "a"}`;
  const pid = Number(there(/"servicePid":(\d+)/.exec(victim.output())?.[1]));
  const cadastre = connect(bench.ours.endpoints);
  const close = bench.cleanups.add(() => cadastre.close());
  const routes = await cadastre.routes(keyspace);
  /** One key of each of the victim's ranges. */
  const keys = (): string[] => {
    const own = all.filter((key) => routes.peek(key)?.nodeId === victimId);
    return [...new Map(own.map((key) => [routes.peek(key)?.descriptor.rangeId, key])).values()];
  };
  await until(() => keys().length === RANGES / 2, "the ranges are balanced", WAIT_MS);
  const urls = keys().map((key) => `http://127.0.0.1:${front.port}/tenants/${key}`);
  // A service in use has warm code and open connections.
  for (const key of all) await get(`http://127.0.0.1:${front.port}/tenants/${key}`);
  await Promise.all(urls.map(get));
  await delay(bench.sizes.settleMs);

  const startMs = performance.now();
  process.kill(pid, "SIGKILL");
  await Promise.all(urls.map(get));
  const seconds = (performance.now() - startMs) / 1_000;
  await close();
  for (const one of [victim, front]) await one.stop("SIGTERM");
  return seconds;
}

async function get(url: string): Promise<void> {
  const response = await fetch(url);
  const body = await response.text();
  if (!response.ok) throw new Error(`${url} answered ${response.status}: ${body}`);
}
