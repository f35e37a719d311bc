// Beats that acknowledge no answer, and a second process of a running node (law 50).

import { expect, test } from "vitest";
import { LINEARIZABLE } from "../../../kit/virtual/calls.ts";
import { WAIT } from "../../../kit/virtual/cluster.ts";
import { there } from "../../../kit/there.ts";
import { LEASE_MS, Rig, startsOf, valueOf } from "./rig.ts";

test("a token renews for two leases, and its beats are still answered after that", async () => {
  const rig = await Rig.start();
  const node = await rig.owner("a", ["", "g"]);
  const { clockMs } = there(rig.traffic.at(-1)).beat;
  const { token } = node;
  node.kill();
  const beatAfter = async (ms: number) =>
    valueOf(await rig.beatOnce({ token, clockMs: clockMs + ms }));
  expect(Object.keys((await beatAfter(2 * LEASE_MS - 10)).leases)).toHaveLength(1);
  const late = await beatAfter(2 * LEASE_MS + 500);
  expect(late).toMatchObject({ leases: {}, nextMs: 0 });
  expect(late.notice).toMatch(/no answer/);
  const heard = await rig.beatOnce({ token: late.token, clockMs: clockMs + 2 * LEASE_MS + 510 });
  expect(Object.keys(valueOf(heard).leases)).toHaveLength(1);
});

test("an answer without a renewal lists the changes, and gives no time to serve them", async () => {
  const rig = await Rig.start();
  const node = await rig.owner("a", [""]);
  const { token } = node;
  await rig.grant("g", "a");
  await rig.until(() => node.served.length === 2);
  const { leases, updates } = valueOf(await rig.beatOnce({ token, clockMs: 9_000_000 }));
  const listed = updates.flatMap(({ ranges }) => ranges);
  const terms = new Set(listed.map(({ lease, order, untilMs }) => `${order} ${lease || untilMs}`));
  expect([leases, [...terms]]).toEqual([{}, ["serve 0"]]);
});

test("a node that hears again after an outage of the servers keeps all its ranges", async () => {
  const rig = await Rig.start();
  const node = await rig.owner("a", ["", "g"]);
  const epochs = node.served.map(({ epoch }) => epoch);
  const disks = rig.ids.map((id) => rig.disk(id));
  for (const id of rig.ids) rig.crash(id);
  await rig.pass(5 * LEASE_MS);
  rig.ids.forEach((id, at) => rig.startFrom(id, there(disks[at])));
  await rig.until(() => node.served.length === 2);
  expect(node.served.map(({ epoch }) => epoch)).toEqual(epochs);
  expect(rig.traffic.some(({ answer }) => answer.notice.includes("no answer"))).toBe(true);
});

test.each(["stops", "crashes"])("a second process that %s leaves no trace", async (end) => {
  const rig = await Rig.start();
  const first = await rig.owner("a", [""]);
  const second = await rig.owner("a");
  await rig.pass(2 * LEASE_MS);
  expect(rig.traffic.some(({ answer }) => answer.notice.includes("earlier process"))).toBe(true);
  if (end === "stops") second.leave();
  else second.kill();
  await rig.pass(500);
  const request = { read: LINEARIZABLE, pageToken: "", pageSize: 0 };
  const { nodes } = await rig.answer(rig.at().directory.listNodes(request as never, WAIT));
  expect(nodes).toMatchObject([{ sessionOpen: true, draining: undefined }]);
  await rig.grant("g", "a");
  await rig.until(() => first.served.length === 2);
});

test("a second process that has waited inherits the ranges when the first crashes", async () => {
  const rig = await Rig.start();
  const first = await rig.owner("a", ["", "g"]);
  const second = await rig.owner("a");
  first.kill();
  await rig.until(() => second.served.length === 2);
  expect(startsOf(second)).toEqual(["", "g"]);
});
