/**
 * The moves of routed chaos: a second keyspace whose nodes keep three copies of each range on their
 * own disks, at least two of them in sync. Its ranges are moved all the time, under writes and
 * beside every other fault, and now and then one of its nodes is killed, or its metadata shard is
 * split. At the end every acknowledged write is read back.
 */

import type { Prng } from "../../../src/common/base/prng.ts";
import { LocalFleet } from "../../../src/cli/verbs/demo/tour/local-fleet.ts";
import { Writers } from "../../../src/cli/verbs/demo/tour/writers.ts";
import { expectedOf } from "../../../src/library/client/expected-range.ts";
import { connect, CoordinationError } from "../../../src/index.ts";
import type { Cleanups } from "../../kit/processes/cleanups.ts";
import { freePorts } from "../../kit/processes/ports.ts";
import { delay } from "../../kit/processes/waiting.ts";
import type { Violation } from "../checks/violation.ts";
import { LEASE_MS } from "./operator.ts";

const KEYSPACE = "moving";
/** One node more than a range has copies, so that some moves have to copy the data. */
const NODE_IDS = ["m1", "m2", "m3", "m4"];
const ACT_EVERY_MS = 2_000;
const SPLIT_EVERY_ACTS = 3;
const START_TRIES = 6;
const KILL_EVERY_ACTS = 8;

export interface MovingDataOptions {
  readonly endpoints: readonly string[];
  readonly folder: string;
  readonly prng: Prng;
  readonly cleanups: Cleanups;
}

export interface MovingData {
  /** Call it when all faults are healed. */
  finish(): Promise<{ acts: Record<string, number>; violations: readonly Violation[] }>;
}

export async function startMovingData(options: MovingDataOptions): Promise<MovingData> {
  const { cleanups, endpoints, folder, prng } = options;
  const cadastre = connect(endpoints);
  const { directory, keyspaces, moves } = cadastre.client;
  const fleet = new LocalFleet({ endpoints, folder, keyspace: KEYSPACE });
  let isOver = false;
  cleanups.add(() => {
    isOver = true;
    return cadastre.close().then(() => fleet.close());
  });
  const settings = {
    partitions: 4,
    data: "local",
    replicas: 3,
    minInSync: 2,
    leaseMs: LEASE_MS,
  } as const;
  await cadastre.ensureKeyspace(KEYSPACE, settings);
  const ports = await freePorts(NODE_IDS.length);
  const start = (id: string) => fleet.start(id, ports[NODE_IDS.indexOf(id)] ?? 0);
  await Promise.all(NODE_IDS.map(start));
  const routes = await cadastre.client.routes({ keyspace: KEYSPACE });
  const writers = new Writers(fleet.keyValues(routes), 2);
  const acts = { "move-started": 0, "mover-killed": 0, "shard-split": 0 };

  const startMove = async (): Promise<void> => {
    const { descriptor } = prng.pick((await directory.listRanges({ keyspace: KEYSPACE })).ranges);
    const toNodeId = prng.pick(NODE_IDS.filter((id) => id !== descriptor.owner?.nodeId));
    await moves.startMove({
      ...expectedOf(descriptor),
      group: descriptor.group,
      toNodeId,
      settleMs: 500,
    });
    acts["move-started"]++;
  };
  const splitShard = async (): Promise<void> => {
    const { ranges } = await directory.listRanges({ keyspace: KEYSPACE });
    const inner = ranges.findLast(
      ({ descriptor }, at) => descriptor.group === ranges[at - 1]?.descriptor.group,
    );
    if (inner === undefined) return startMove();
    await keyspaces.splitShard({
      keyspace: KEYSPACE,
      key: inner.descriptor.span.startKey,
      enable: true,
    });
    acts["shard-split"]++;
  };
  const acting = (async () => {
    for (let count = 1; !isOver; count++) {
      await (count % SPLIT_EVERY_ACTS === 0 ? splitShard() : startMove()).catch(
        (error: unknown) => {
          if (!(error instanceof CoordinationError)) throw error;
        },
      );
      if (count % KILL_EVERY_ACTS === 0) {
        const id = prng.pick(NODE_IDS);
        await fleet.kill(id);
        acts["mover-killed"]++;
        await delay(prng.nextFraction() * 2 * LEASE_MS);
        // A node gives up if the cluster has no quorum when it starts, so act as its supervisor.
        for (let tries = 1; ; tries++) {
          try {
            await start(id);
            break;
          } catch (error) {
            if (tries === START_TRIES) throw error;
          }
        }
      }
      await delay(ACT_EVERY_MS);
    }
  })();

  return {
    finish: async () => {
      isOver = true;
      await acting;
      const { checked, lost } = await writers.verify();
      const violations: Violation[] = lost.map((key) => {
        return { check: "acknowledged-writes", what: `${key} was lost in a move or failover` };
      });
      if (checked === 0) violations.push({ check: "recovery", what: "no moving range was served" });
      return { acts, violations };
    },
  };
}
