/**
 * What routing and fencing add to a small HTTP request: the CPU time of a client and a storage node
 * together. Each contestant has two processes of its own, so none pays for another's garbage.
 */

import {
  type Bench,
  cpuText,
  type Finding,
  findingOf,
  type Rate,
  type Scenario,
} from "../bench.ts";
import { RELEASE, startPrograms } from "../clusters/builds.ts";
import { temporaryFolder } from "../../kit/processes/cleanups.ts";
import { atMost } from "../report/results.ts";
import { median } from "../statistics.ts";
import type { Plan, RequestSteps } from "./routed-request-program.ts";

const PROGRAM = new URL("routed-request-program.ts", import.meta.url);
const CALLERS = 32;

type Round = () => Promise<Rate>;

export const routedRequest: Scenario = {
  name: "routed-request",
  rows: [
    {
      name: "routed-request",
      what: "CPU time of client and node for a small `routes.request` to `node.http`",
      unit: "us",
      against: "bare `node:http` with keep-alive",
      floor: atMost(1.5, "peer"),
      aim: atMost(1.2, "peer"),
    },
    {
      name: "routed-request-fetch",
      what: "CPU time of client and node for a small `routes.fetch` to `node.http`",
      unit: "us",
      against: RELEASE,
      floor: { kind: "noWorse", better: "less" },
    },
  ],
  run: measure,
};

async function measure(bench: Bench): Promise<readonly Finding[]> {
  const [[routed], [bare]] = await Promise.all([start(bench, "request"), start(bench, "bare")]);
  const light = await compare(bench, "routed-request", routed, { name: "bare", run: bare });
  const [ours, released] = await start(bench, "fetch");
  const beside = released && { name: RELEASE, run: released };
  const web = await compare(bench, "routed-request-fetch", ours, beside);
  const times = (web.ours.value / (light.peer?.value ?? Number.NaN)).toFixed(2);
  return [light, { ...web, note: `${times} x bare \`node:http\`; ${web.note}` }];
}

async function compare(
  bench: Bench,
  what: string,
  run: Round,
  other: { readonly name: string; readonly run: Round } | undefined,
): Promise<Finding> {
  const show = (rate: Rate): string => describe([rate]);
  const turns = { what, show, ours: run, peer: undefined, beside: other };
  const { ours, beside } = await bench.takeTurns(turns);
  const note = describe(ours) + (other ? `; ${other.name}: ${describe(beside)}` : "");
  return findingOf({ ours, peer: beside }, microsecondsOf, note);
}

function describe(rates: readonly Rate[]): string {
  return `${cpuText(rates)} at ${median(rates.map(({ perSecond }) => perSecond)).toFixed(0)}/s`;
}

function microsecondsOf({ cores, perSecond }: Rate): number {
  return (1e6 * ((cores["client"] ?? 0) + (cores["server"] ?? 0))) / perSecond;
}

/** The rounds of this build, and for `fetch` those of the release. */
async function start(bench: Bench, way: Plan["way"]): Promise<[Round, Round | undefined]> {
  const folder = temporaryFolder(way, bench.cleanups);
  const setting = { ...bench.setting, withRelease: bench.setting.withRelease && way === "fetch" };
  const servers = await startPrograms<RequestSteps>(PROGRAM, setting);
  const clients = await startPrograms<RequestSteps>(PROGRAM, setting);
  const endpoints = bench.ours.endpoints;
  const pair = async (name: string, server: RequestSteps, client: RequestSteps): Promise<Round> => {
    const plan = { way, endpoints, keyspace: `routed-${name}` };
    await client.connect(plan, await server.serve(plan, `${folder}/${name}`));
    const cpu = () => Promise.all([client.cpuSeconds(), server.cpuSeconds()]);
    return async () => {
      await client.run(CALLERS, bench.sizes.warmUpMs);
      const before = await cpu();
      const { count, seconds } = await client.run(CALLERS, bench.sizes.measureMs);
      const after = await cpu();
      const used = (side: 0 | 1): number => (after[side] - before[side]) / seconds;
      return { perSecond: count / seconds, cores: { client: used(0), server: used(1) } };
    };
  };
  return Promise.all([
    pair(way, servers.ours, clients.ours),
    servers.released && clients.released && pair("released", servers.released, clients.released),
  ]);
}
