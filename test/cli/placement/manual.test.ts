// What `status` says of the unowned ranges of a keyspace that is placed by hand.
import { expect, test } from "vitest";
import { expectedOf } from "../../../src/library/client/expected-range.ts";
import { VirtualNodes } from "../../kit/virtual/nodes.ts";
import { there } from "../../kit/there.ts";
import { HOLD_MS_MAX } from "../../../src/common/base/time/lease-timing.ts";

/** Node a has the first two of three ranges. */
async function granted(data: "none" | "local" = "none"): Promise<VirtualNodes> {
  const placed = new VirtualNodes();
  await placed.create({ partitions: 3, placement: "manual", data });
  await placed.join("a");
  await placed.pass(1_000);
  for (const { descriptor } of (await placed.ranges()).slice(0, 2)) {
    const items = [{ ...expectedOf(descriptor), nodeId: "a", incarnation: undefined }];
    await placed.run(placed.client.ownership.grant({ group: descriptor.group, items }));
  }
  await placed.until({ a: 2 });
  return placed;
}

async function statusOf(placed: VirtualNodes) {
  const { problems, verdict } = await placed.run(placed.client.directory.getVerdict({}));
  const listed = problems.filter(({ subject }) => subject === "kv");
  return { listed, line: [verdict, ...listed.map(({ count, kind }) => `${kind} ${count}`)].join() };
}

async function splitFirst(placed: VirtualNodes): Promise<void> {
  const { descriptor } = there((await placed.ranges())[0]);
  const split = { group: descriptor.group, range: expectedOf(descriptor) };
  await placed.run(placed.client.ownership.splitRange({ ...split, splitKey: Uint8Array.of(1) }));
}

test("a dead owner is a problem, until the suggested command has run", async () => {
  const placed = await granted();
  expect((await statusOf(placed)).line).toBe("healthy,rangesUngranted 1");
  await placed.kill("a");
  await placed.pass(HOLD_MS_MAX + 15_000);
  await splitFirst(placed);
  for (const id of placed.cluster.ids) placed.cluster.crash(id);
  for (const id of placed.cluster.ids) placed.cluster.restart(id);
  await placed.pass(10_000);
  const { line, listed } = await statusOf(placed);
  expect(line).toBe("degraded,rangesUnowned 3,rangesUngranted 1");
  await placed.join("b");
  const command = there(there(listed[0]).remedy.split(/`cadastre |`/)[1]);
  expect((await placed.cli(command)).exitCode).toBe(0);
  await placed.until({ b: 4 });
  expect((await statusOf(placed)).line).toBe("healthy");
});

test("an owner that has restarted without its ranges is one too", async () => {
  const placed = await granted();
  await placed.kill("a");
  await placed.pass(HOLD_MS_MAX + 15_000);
  await placed.join("a");
  await placed.pass(15_000);
  expect((await statusOf(placed)).line).toBe("degraded,rangesUnowned 2,rangesUngranted 1");
});

test("ranges that were released are a notice, whatever becomes of their node", async () => {
  const placed = await granted();
  const { seat } = there(placed.nodes.get("a"));
  await placed.run(seat.close({ release: true }));
  await placed.pass(15_000);
  expect((await statusOf(placed)).line).toBe("healthy,rangesUngranted 3");
});

test("with local data, the advice is to start the owner first", async () => {
  const placed = await granted("local");
  await placed.kill("a");
  await placed.pass(HOLD_MS_MAX + 15_000);
  const { remedy } = there((await statusOf(placed)).listed[0]);
  expect(remedy).toMatch(/^start a, which has their data/);
  await placed.join("a");
  await placed.cli(there(remedy.split(/`cadastre |`/)[1]));
  await placed.until({ a: 3 });
});
