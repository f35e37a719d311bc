/**
 * Three real processes under load while their leaders are killed: nothing that was acknowledged is
 * lost, no epoch goes back, no answer is older than what was acknowledged before.
 */

import { expect, test } from "vitest";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { eventually, holdFor, until, untilMore, WAIT_MS } from "../../kit/processes/waiting.ts";
import { firstStatesOf, judgeBlackBox } from "../../chaos/history/black-box.ts";
import { judge } from "../../chaos/history/judge.ts";
import { SHARD, Workload } from "./workload.ts";

const KILLS = 10;
const CLIENTS = 16;
const OPERATIONS_MIN = 10_000;
const GRANTS_MIN = 1_000;
/** About 40 s on a quiet machine. */
const TIMEOUT_MS = 240_000;

test(
  "a history of 16 clients over 10 killed leaders fits the log, position by position",
  async () => {
    const cluster = await RealCluster.start(3);
    const options = { endpoints: cluster.endpoints, clients: CLIENTS, nodes: 8, pauseMs: 10 };
    const workload = new Workload(options);
    await workload.start();
    const startedAt = performance.now();
    const { operations } = workload;
    const count = (kind: string): number => operations.filter((one) => one.kind === kind).length;
    for (let kill = 0; kill < KILLS; kill++) {
      await untilMore(GRANTS_MIN / KILLS, "grants", () => count("grant"));
      const leader = await eventually("the shard has a leader", WAIT_MS, () =>
        cluster.leaderOf(SHARD),
      );
      await cluster.kill(leader);
      await holdFor(700);
      await cluster.startServer(leader);
      await cluster.waitReady([leader]);
    }
    await until(() => operations.length >= OPERATIONS_MIN, TIMEOUT_MS);
    const seconds = (performance.now() - startedAt) / 1_000;
    const witness = await workload.finish();
    const { resolved } = workload;
    process.stdout.write(
      `history: ${operations.length} operations in ${seconds.toFixed(1)} s over ${KILLS} kills` +
        ` (${count("lookup")} lookups, ${count("grant")} grants, ${count("release")} releases,` +
        ` ${count("accept")} acceptances), ${resolved} unknown outcomes resolved,` +
        ` ${witness.changes.length} revisions watched\n`,
    );
    expect(judge(operations, witness)).toEqual([]);
    expect(judgeBlackBox(operations, firstStatesOf(witness))).toEqual([]);
  },
  TIMEOUT_MS,
);
