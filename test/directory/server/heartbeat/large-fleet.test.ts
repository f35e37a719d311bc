// A fleet for which the planner takes its longest rests, on virtual time.

import { expect, test, vi } from "vitest";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { Blame } from "../../../../src/directory/balancer/observe/blame/blame.ts";
import { freshId } from "../../../kit/virtual/calls.ts";
import { WAIT } from "../../../kit/virtual/cluster.ts";
import { there } from "../../../kit/there.ts";
import { Rig } from "./rig.ts";

const NODES = 2_300;
const RANGES = 2 * NODES;
const TERMS = { leaseDurationMs: 30_000, renewIntervalMs: 10_000 };

test("it takes a new map, idles cheaply, and outlives a crash and an outage", async () => {
  const rig = await Rig.start({ count: 1 }, TERMS);
  const { commitImport, stageImport, updateKeyspace } = rig.at().keyspaces;
  const id = { keyspace: "demo", importId: "fleet" };
  const rows = Array.from({ length: RANGES }, (_, at) => ({
    startKey: utf8ToBytes(at === 0 ? "" : `k${RANGES + at}`),
    intendedNodeId: undefined,
  }));
  for (let part = 0; rows.length > 0; part++)
    await rig.answer(stageImport({ ...id, part, rows: rows.splice(0, 1_000) }, WAIT));
  await rig.answer(commitImport({ ...id, requestId: freshId(), rowCount: RANGES }, WAIT));
  const counts = () => rig.nodes.map(({ served }) => served.length);
  const servedCount = () => counts().reduce((sum, count) => sum + count, 0);

  for (let at = 0; at < NODES; at++) rig.launch(`n${at}`);
  await rig.clock.advance(40_000);
  const update = { requestId: freshId(), keyspace: "demo", placement: "auto" } as const;
  await rig.answer(updateKeyspace({ ...update, ...TERMS }, WAIT));
  await rig.clock.advance(30_000);
  expect(new Set(counts())).toEqual(new Set([2]));
  expect(rig.traffic.at(-1)?.answer).toMatchObject({ timeoutMs: 6_667, timeoutMsMax: 3 * NODES });

  const looks = vi.spyOn(Blame.prototype, "observe");
  await rig.clock.advance(20_000);
  expect(looks.mock.calls.length).toBeLessThanOrEqual(5);

  there(rig.nodes[0]).kill();
  await rig.clock.advance(TERMS.leaseDurationMs + 1_000);
  const endings = looks.mock.calls.flatMap(([, ended]) => ended);
  expect(endings).toMatchObject([{ isClean: false, runs: [{ nodeId: "n0" }] }]);
  expect(servedCount()).toBe(RANGES);
  expect(rig.nodes.filter((node) => node.lapseCount > 0 || node.streamCount > 1)).toEqual([]);

  rig.isReachable = false;
  await rig.clock.advance(40_000);
  expect(servedCount()).toBe(0);
  rig.isReachable = true;
  await rig.clock.advance(60_000);
  expect(servedCount()).toBe(RANGES);
}, 300_000);
