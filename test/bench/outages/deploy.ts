/**
 * A rolling deploy: `demo http-node` processes with default settings are restarted in turn under
 * their ids, while a client reads every range. A watch counts each change of owner.
 */

import type { Client } from "../../../src/library/client/client.ts";
import { delay } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import type { Finding, Scenario, Setting } from "../bench.ts";
import { atLeast, atMost, overRounds } from "../report/results.ts";
import { withContestants } from "./contestants.ts";
import { KEYSPACE, prepareFleet, type Rig } from "./node-changes.ts";

const RANGES_PER_NODE = 10;
/** With 60 ranges, at most 240 requests a second. */
const READ_PAUSE_MS = 250;

export const deploy: Scenario = {
  name: "deploy",
  rows: [
    {
      name: "deploy",
      what: "six nodes restarted in turn under their names: ranges that end where they began",
      unit: "%",
      floor: atLeast(90),
      aim: atLeast(100),
    },
    {
      name: "deploy-moves",
      what: "the same: changes of owner",
      unit: "moves a range",
      aim: atMost(2),
    },
    {
      name: "deploy-failed",
      what: "the same: requests that failed",
      unit: "requests",
      floor: atMost(0),
    },
  ],
  runAlone(setting) {
    const ids = ["a", "b", "c", "d", "e", "f"].slice(0, setting.sizes.deployedNodes);
    const shape = { ids, ranges: RANGES_PER_NODE * ids.length, leaseMs: undefined };
    return withContestants(
      { ...setting, withRelease: false },
      (one) => prepareFleet(one, setting, shape),
      ([ours]) => measure(there(ours), setting),
    );
  },
};

/** By range id: its owners in turn. */
type Histories = Map<string, string[]>;

async function measure(rig: Rig, { say }: Setting): Promise<readonly Finding[]> {
  const { cadastre, fleet, ids, keys, routes, sizes } = rig;
  const histories: Histories = new Map();
  for await (const { descriptor } of cadastre.client.scan({ keyspace: KEYSPACE })) {
    histories.set(descriptor.rangeId, [there(descriptor.owner).nodeId]);
  }
  const over = new AbortController();
  const watching = recordOwners(cadastre.client, histories, over.signal);
  const reads = { all: 0, failed: 0 };
  const readers = keys.map(async (key, at) => {
    await delay((at * READ_PAUSE_MS) / keys.length);
    for (; !over.signal.aborted; await delay(READ_PAUSE_MS)) {
      const response = await routes.fetch(key).catch(() => undefined);
      reads.all++;
      if (response?.status !== 404) reads.failed++;
    }
  });
  const running = Promise.all([watching, ...readers]);
  // A failure is thrown below, once the restarts have ended.
  running.catch(() => {});
  try {
    for (const id of ids) {
      await delay(5 * sizes.settleMs);
      await fleet.end(id, "SIGTERM");
      await fleet.start(id);
      say(`deploy: ${id} is back`);
    }
    // Whatever the planner moves to even the nodes out again belongs to the deploy.
    await delay(60 * sizes.settleMs);
  } finally {
    over.abort();
    await running;
  }
  const all = [...histories.values()];
  const home = all.filter((owners) => owners[0] === owners.at(-1)).length;
  const moves = all.reduce((sum, owners) => sum + owners.length - 1, 0);
  const note = `${ids.length} node processes, ${all.length} ranges, ${reads.all} reads`;
  return [(100 * home) / all.length, moves / all.length, reads.failed].map((value, at) => ({
    ours: overRounds([value]),
    peer: undefined,
    note: at === 0 ? note : "",
  }));
}

async function recordOwners(
  client: Client,
  histories: Histories,
  signal: AbortSignal,
): Promise<void> {
  for await (const frame of client.watch({ keyspace: KEYSPACE, everyRevision: true }, { signal })) {
    if (frame.kind !== "changes") continue;
    for (const { after } of frame.revisions.flatMap(({ changes }) => changes)) {
      const { owner, rangeId = "" } = after?.descriptor ?? {};
      const owners = histories.get(rangeId);
      if (owner !== undefined && owners?.at(-1) !== owner.nodeId) owners?.push(owner.nodeId);
    }
  }
}
