/**
 * What security costs: the client library's grants and lookups against a cluster with TLS, role
 * checks and the audit log, beside the same load against a cluster without them.
 */

import { there } from "../../kit/there.ts";
import {
  Bench,
  cpuText,
  type Finding,
  findingOf,
  type Scenario,
  type Setting,
  watchedPids,
} from "../bench.ts";
import { OurCluster } from "../clusters/our-cluster.ts";
import { type LoadReading, runCalls } from "../load/load.ts";
import { atLeast } from "../report/results.ts";
import { GrantRounds, RAW_GRANTS } from "./grants.ts";

const AGAINST = "without TLS";

type Round = () => Promise<LoadReading>;

export const tlsCost: Scenario = {
  name: "tls",
  rows: [
    {
      name: "tls-grants",
      what: "`grants-client` with TLS, roles and the audit log",
      unit: "grants/s",
      against: AGAINST,
      floor: atLeast(0.8, "peer"),
      aim: atLeast(0.95, "peer"),
    },
    {
      name: "tls-lookups",
      what: "256 concurrent lookups through `cadastre/client`, with TLS",
      unit: "lookups/s",
      against: AGAINST,
    },
  ],
  runAlone: measure,
};

async function measure(setting: Setting): Promise<readonly Finding[]> {
  const start = async (withTls: boolean): Promise<Bench> =>
    new Bench(
      setting,
      await OurCluster.start(setting.cleanups, setting.profiles.nodeOptions, { withTls }),
      undefined,
    );
  const [secured, plain] = [await start(true), await start(false)];
  const findings: Finding[] = [];
  for (const [what, roundOf] of Object.entries({ "tls-grants": grants, "tls-lookups": lookups })) {
    const { ours, beside } = await secured.takeTurns({
      what,
      show: (reading) => `${reading.perSecond.toFixed(0)} /s; CPU ${cpuText([reading])}`,
      ours: await roundOf(secured),
      peer: undefined,
      beside: { name: AGAINST, run: await roundOf(plain) },
    });
    const note = `CPU time per operation: ${cpuText(ours)}; ${AGAINST}: ${cpuText(beside)}`;
    findings.push(findingOf({ ours, peer: beside }, ({ perSecond }) => perSecond, note));
  }
  await Promise.all([secured.ours.stop(), plain.ours.stop()]);
  return findings;
}

async function grants(bench: Bench): Promise<Round> {
  const rounds = new GrantRounds(bench, await bench.pool(), { ...RAW_GRANTS, viaLibrary: true });
  return () => rounds.prepare().then(() => rounds.run());
}

/** In the keyspace that the grants have used. */
async function lookups({ ours, sizes }: Bench): Promise<Round> {
  const { directory, keyspaces } = ours.client;
  const keyspace = there((await keyspaces.listKeyspaces({})).keyspaces[0]).name;
  let sent = 0;
  return async () => {
    const watched = watchedPids((await ours.leader()).pid, ours.pids);
    const lookUp = async (key: string): Promise<void> => {
      await directory.lookup({ keyspace, key });
    };
    return runCalls(lookUp, { ...RAW_GRANTS, ...sizes, watched, next: () => String(sent++) });
  };
}
