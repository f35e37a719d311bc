/**
 * Four metadata shards with a keyspace each. While they are small, they take turns with a cluster
 * of one shard, for the cost of an idle shard and of a grant. Then they get 1,000,000 ranges.
 *
 * All grants come from one client, which holds small batches back. Many clients with few calls each
 * do not get that saving.
 */

import type { GroupId } from "../../../src/common/base/brands.ts";
import { bytesEqual } from "../../../src/common/base/bytes.ts";
import type { Descriptor, Owner } from "../../../src/common/wire/api.ts";
import { ITEMS_MAX } from "../../../src/common/wire/limits.ts";
import { SENT_AGAIN } from "../../kit/sent-again.ts";
import { there } from "../../kit/there.ts";
import { type Finding, findingOf, type Scenario, type Setting } from "../bench.ts";
import { OurCluster } from "../clusters/our-cluster.ts";
import { importRanges, LONG_LEASES } from "../leases/owned-ranges.ts";
import { runCalls } from "../load/load.ts";
import { cpuMsOf, memoryMbOf } from "../../kit/processes/usage.ts";
import { delay, eventually, secondsOf } from "../../kit/processes/waiting.ts";
import { atMost } from "../report/results.ts";
import {
  addNode,
  chunks,
  grantItem,
  inParallel,
  listRanges,
  makeKeyspace,
  NODE_ID,
} from "../writes/grant-pool.ts";
import { keyOf } from "../writes/names.ts";

const GROUPS = [1, 2, 3, 4] as GroupId[];
const SMALL_KEYSPACES = GROUPS.map((group) => `small-${group}`);
const IN_FLIGHT = 256;
const OWNED_TIMEOUT_MS = 600_000;

export const shards: Scenario = {
  name: "shards",
  rows: [
    {
      name: "shards",
      what: "256 concurrent single grants over four shards: CPU of all three servers",
      unit: "us a grant",
      against: "one shard",
      floor: atMost(1.3, "peer"),
    },
    { name: "shards-idle", what: "each further idle shard, on one server", unit: "% of a core" },
    { name: "shards-idle-memory", what: "the same: resident memory", unit: "MB" },
    {
      name: "shards-load",
      what: "1,000,000 ranges in four shards: import, until all are owned",
      unit: "s",
    },
    { name: "shards-memory", what: "then: resident memory of the largest server", unit: "MB" },
    { name: "shards-restart", what: "a server is killed, until it has caught up", unit: "s" },
    { name: "shards-lookups", what: "then: checked lookups in all shards", unit: "lookups/s" },
  ],
  runAlone: measure,
};

const alone = (values: readonly number[], note = ""): Finding =>
  findingOf({ ours: values, peer: [] }, (value) => value, note);
const cpuMs = ({ pids }: OurCluster): number => there(cpuMsOf(pids));
const residentMb = ({ pids }: OurCluster): number =>
  Math.max(...pids.map((pid) => memoryMbOf(pid, "VmRSS")));

async function measure(setting: Setting): Promise<readonly Finding[]> {
  const { cleanups, profiles, say, sizes } = setting;
  const four = await OurCluster.start(cleanups, profiles.nodeOptions, { shards: GROUPS.length });
  const one = await OurCluster.start(cleanups, profiles.nodeOptions);
  const idle = await idleCost(setting, four, one);
  for (const { note, ours } of idle) say(`shards: idle ${note}, ${ours.value.toFixed(2)} each`);
  const [ofFour, ofOne] = [await prepareGrants(setting, four), await prepareGrants(setting, one)];
  const turns = { ours: [] as number[], peer: [] as number[] };
  for (let round = 1 - sizes.warmUpRounds; round <= sizes.rounds; round++) {
    const [ours, peer] = [await grantCostUs(four, ofFour), await grantCostUs(one, ofOne)];
    say(`shards: a grant takes ${ours.toFixed(0)} us, with one shard ${peer.toFixed(0)} us`);
    await setting.endTurn();
    if (round < 1) continue;
    turns.ours.push(ours);
    turns.peer.push(peer);
  }
  await one.stop();
  const large = await atScale(setting, four, ofFour);
  await four.stop();
  return [findingOf(turns, (us) => us), ...idle, ...large];
}

async function idleCost({ sizes }: Setting, four: OurCluster, one: OurCluster): Promise<Finding[]> {
  const further = GROUPS.length - 1;
  await delay(10 * sizes.settleMs);
  const [fourBefore, oneBefore] = [cpuMs(four), cpuMs(one)];
  const seconds = await secondsOf(() => delay(5 * sizes.measureMs));
  const percent = (usedMs: number): number => usedMs / 10 / seconds / four.pids.length;
  const [ofFour, ofOne] = [percent(cpuMs(four) - fourBefore), percent(cpuMs(one) - oneBefore)];
  const baseMb = residentMb(one);
  return [
    alone([(ofFour - ofOne) / further], `with one shard ${ofOne.toFixed(1)} %`),
    alone([(residentMb(four) - baseMb) / further], `with one shard ${baseMb.toFixed(0)} MB`),
  ];
}

/** A new keyspace goes to the shard that has the fewest. */
async function prepareGrants({ sizes }: Setting, { client }: OurCluster): Promise<Owner> {
  for (const name of SMALL_KEYSPACES) await makeKeyspace(client, name, sizes.ranges / 20);
  return addNode(client, NODE_ID);
}

/** Grants every small range, to the keyspaces in turn, and releases them after the measurement. */
async function grantCostUs(cluster: OurCluster, owner: Owner): Promise<number> {
  const { client } = cluster;
  const unowned = await listRanges(client, SMALL_KEYSPACES);
  unowned.sort((a, b) => Buffer.compare(a.span.startKey, b.span.startKey));
  const groups = [...new Set(unowned.map(({ group }) => group))];
  await renew(cluster, owner, groups);
  const grant = async (range: Descriptor): Promise<void> => {
    const request = { group: range.group, items: [grantItem(range)], onlyUnowned: true };
    const kind = (await client.ownership.grant(request)).outcomes[0]?.kind;
    if (kind !== "granted") throw new Error(`a grant's outcome was ${kind}`);
  };
  // On a busy machine, cold servers answer a full burst too late, and then get its retries too.
  await inParallel(unowned.splice(0, IN_FLIGHT), grant, 8);
  const beforeMs = cpuMs(cluster);
  await inParallel(unowned, grant, IN_FLIGHT);
  const usedMs = cpuMs(cluster) - beforeMs;
  for (const keyspace of SMALL_KEYSPACES) {
    for (const ranges of chunks(await listRanges(client, [keyspace]), ITEMS_MAX)) {
      await client.ownership.release({ owner, group: there(ranges[0]).group, ranges });
    }
  }
  return (1_000 * usedMs) / unowned.length;
}

async function renew({ client }: OurCluster, owner: Owner, groups: GroupId[]): Promise<void> {
  await inParallel(groups, async (group) => {
    const asOf = (await client.ownership.openSession({ owner, group })).header.revision;
    await client.ownership.renew({ owner, group, asOf, except: [], ...SENT_AGAIN });
  });
}

async function atScale(setting: Setting, cluster: OurCluster, owner: Owner): Promise<Finding[]> {
  const ranges = Math.ceil(setting.sizes.largeRanges / GROUPS.length);
  const caughtUp = (): Promise<void> => inParallel(GROUPS, (group) => cluster.waitCaughtUp(group));
  const loadS = await secondsOf(async () => {
    for (const group of GROUPS) {
      const name = `large-${group}`;
      await importRanges(cluster, { name, nodeIds: [NODE_ID], ranges, ...LONG_LEASES });
      await eventually(`${name} is owned`, OWNED_TIMEOUT_MS, async () => {
        await renew(cluster, owner, GROUPS);
        const last = { keyspace: name, key: keyOf(ranges - 1) };
        const { descriptor } = (await cluster.client.directory.lookup(last)).route;
        if (descriptor.group !== group) throw new Error(`${name} is not in shard ${group}`);
        return descriptor.owner;
      });
      setting.say(`shards: ${group * ranges} ranges owned; ${residentMb(cluster).toFixed(0)} MB`);
    }
    await caughtUp();
  });
  const memoryMb = residentMb(cluster);
  const { id, pid } = await cluster.follower();
  process.kill(pid, "SIGKILL");
  const restartS = await secondsOf(() => cluster.restart(id).then(caughtUp));
  const lookups = await lookupRate(setting, cluster, ranges);
  return [loadS, memoryMb, restartS, lookups].map((value) => alone([value]));
}

async function lookupRate({ sizes }: Setting, cluster: OurCluster, count: number): Promise<number> {
  let sent = 0;
  const lookUp = async (at: number): Promise<void> => {
    const key = keyOf(1 + ((at * 7_919) % (count - 1)));
    const keyspace = `large-${GROUPS[at % GROUPS.length]}`;
    const { descriptor } = (await cluster.client.directory.lookup({ keyspace, key })).route;
    if (descriptor.owner?.nodeId === NODE_ID && bytesEqual(descriptor.span.startKey, key)) return;
    throw new Error(`range ${descriptor.rangeId} of ${keyspace} is not as it was imported`);
  };
  const loop = { ...sizes, inFlight: IN_FLIGHT, watched: {}, next: () => sent++ };
  return (await runCalls(lookUp, loop)).perSecond;
}
