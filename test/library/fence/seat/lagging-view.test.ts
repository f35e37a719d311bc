// A lease keeper whose watch says nothing more renews through a follower of whole servers: it never
// extends what the service did not (laws 8 and 10).
import { expect, test } from "vitest";
import { defined } from "../../../../src/common/base/assert.ts";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { expectedOf } from "../../../../src/library/client/expected-range.ts";
import { LeaseKeeper } from "../../../../src/library/fence/leases/lease.ts";
import type { TimelessLeaseInput } from "../../../../src/library/fence/leases/lease-steps.ts";
import { snapshotFrame } from "../../client/support.ts";
import {
  clusterWith,
  followerAndLeader,
  freshId,
  grant,
  grantOf,
  join,
  list,
  ranges,
  SETTINGS,
} from "../../../kit/virtual/calls.ts";
import { SHARD, WAIT } from "../../../kit/virtual/cluster.ts";
import { SENT_AGAIN } from "../../../kit/sent-again.ts";
import { revision } from "../support.ts";
import { grantItem } from "../../../kit/values.ts";

const LEASE_MS = SETTINGS.leaseDurationMs;

/** n1 holds the one range, and half of its lease is over. */
async function lagging() {
  const cluster = await clusterWith();
  const { clock } = cluster;
  const { follower, leader } = await followerAndLeader(cluster);
  const { ownership } = cluster.at(follower);
  const holder = { owner: await join(cluster, leader, "n1"), group: SHARD };
  await grant(cluster, leader, [0], holder.owner);
  const view = await list(cluster, leader);
  const record = defined(view.ranges[0], "there is a range");
  const held = { ...holder, ranges: [{ ...record.descriptor, handOverRevision: undefined }] };
  await cluster.answer(ownership.accept(held, WAIT));
  const keeper = new LeaseKeeper(holder.owner, SHARD);
  const step = (input: TimelessLeaseInput) => keeper.step({ ...input, nowMs: clock.nowMs() });
  step({ kind: "frame", frame: snapshotFrame(view.header.revision, view.ranges) });
  step({ kind: "accepted", ranges: held.ranges });
  const renew = async ({ heldMs = 0, ahead = 0, isExcepted = false } = {}): Promise<boolean> => {
    const sent = defined(keeper.renewal(clock.nowMs(), isExcepted ? [record] : []), "a view");
    await clock.advance(heldMs);
    const request = { ...holder, asOf: revision(sent.asOf + ahead), except: sent.except };
    const answer = await cluster.result(ownership.renew({ ...request, ...SENT_AGAIN }, WAIT));
    cluster.endHolds();
    if (answer.ok) step({ kind: "renewed", sent, answer: answer.value });
    return answer.ok;
  };
  await renew();
  await clock.advance(LEASE_MS / 2);
  return {
    renew,
    pass: (ms: number) => clock.advance(ms),
    release: () => cluster.answer(ownership.release({ ...held, untrusted: false }, WAIT)),
    split: () => {
      const split = { range: expectedOf(record.descriptor), splitKey: utf8ToBytes("m") };
      const request = { requestId: freshId(), group: SHARD, ...split, atOnce: true };
      return cluster.answer(ownership.splitRange(request, WAIT));
    },
    succeed: async (handOver: boolean) => {
      const item = grantItem(record.descriptor, await join(cluster, leader, "n2"));
      await cluster.answer(ownership.grant({ ...grantOf([item]), handOver }, WAIT));
    },
    /** How many ranges n1 has when the lease from before is over, by either's word. */
    kept: async () => {
      await clock.advance(0.6 * LEASE_MS);
      step({ kind: "clock" });
      const owners = (await ranges(cluster, leader)).map(({ descriptor }) => descriptor.owner);
      return {
        here: keeper.holds().filter(({ kind }) => kind !== "expired").length,
        there: owners.filter((owner) => owner?.nodeId === "n1").length,
      };
    },
  };
}

type Scene = Awaited<ReturnType<typeof lagging>>;

test.each<[string, number, (scene: Scene) => Promise<unknown>]>([
  ["is as it was", 1, ({ pass }) => pass(0)],
  ["has expired", 0, ({ pass }) => pass(0.6 * LEASE_MS)],
  ["was split", 2, ({ split }) => split()],
  ["has a successor", 0, ({ succeed }) => succeed(false)],
  ["was handed over", 0, ({ release, succeed }) => succeed(true).then(release)],
])("of a range that %s, both sides extend %i", async (_what, count, happen) => {
  const scene = await lagging();
  await happen(scene);
  expect(await scene.renew()).toBe(true);
  expect(await scene.kept()).toEqual({ here: count, there: count });
});

test("an excepted range that was split meanwhile runs out as a whole", async () => {
  const { kept, renew, split } = await lagging();
  await split();
  expect(await renew({ isExcepted: true })).toBe(true);
  expect(await kept()).toEqual({ here: 0, there: 0 });
});

test("a view of the future extends nothing", async () => {
  const { kept, renew } = await lagging();
  expect(await renew({ ahead: 1_000 })).toBe(false);
  expect(await kept()).toEqual({ here: 0, there: 0 });
});

test.each([
  ["over the deadline revives nothing", 0.6, 0],
  ["nearly to the deadline counts from its sending at the owner", 0.45, 1],
])("a renewal that is held before it is forwarded %s", async (_what, share, there) => {
  const { kept, renew } = await lagging();
  expect(await renew({ heldMs: share * LEASE_MS })).toBe(true);
  expect(await kept()).toEqual({ here: 0, there });
});
