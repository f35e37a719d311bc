/**
 * What may come between a finished preparation and its hand-over. Left alone, the hand-over follows
 * within milliseconds, so random faults would hardly ever meet that gap.
 */

import { utf8ToBytes } from "../../../../../src/common/base/bytes.ts";
import { expectedOf } from "../../../../../src/library/client/expected-range.ts";
import { there } from "../../../../kit/there.ts";
import { KEYSPACE } from "../../layout.ts";
import { type Cut, SERVERS } from "../../links.ts";
import { lookUp } from "../../operations.ts";
import { rejectionOf } from "../../rejection.ts";
import type { DataWorld } from "../../world.ts";
import type { FleetRun } from "../fleet-run.ts";
import { SOUND } from "../fleet.ts";

/** Longer than a lease. */
const AWAY_MS = 12_000;
/** For one step of an operator. All steps together must not cost the target its leases. */
const STEP_MS = 1_000;

/** A hand-over whose target has just prepared the range. */
export interface Gap {
  readonly run: FleetRun;
  readonly key: string;
  readonly rangeId: string;
  readonly ownerId: string;
  readonly targetId: string;
}

export const UPSETS: Readonly<Record<string, (gap: Gap) => Promise<void>>> = {
  "split after a preparation": (gap) =>
    behindTargetsBack(gap, async (world) => {
      const range = await lookUp(world, KEYSPACE, gap.key);
      const split = { group: range.group, splitKey: utf8ToBytes(`${gap.key}5`) };
      await world.cadastre.client.ownership.splitRange({ ...split, range: expectedOf(range) });
      await untilReshaped(world, gap.key, range.descriptorRevision);
    }),
  "merge after a preparation": (gap) =>
    behindTargetsBack(gap, async (world) => {
      const nextKey = gap.run.availability.keys.find((key) => key > gap.key) ?? gap.key;
      await grant(world, nextKey, gap.ownerId);
      const left = await lookUp(world, KEYSPACE, gap.key);
      const right = await lookUp(world, KEYSPACE, nextKey);
      const parts = { left: expectedOf(left), right: expectedOf(right) };
      await world.cadastre.client.ownership.mergeRanges({ group: left.group, ...parts });
      await untilReshaped(world, gap.key, left.descriptorRevision);
    }),
  "another owner after a preparation": (gap) =>
    behindTargetsBack(gap, async (world) => {
      const others = gap.run.fleet.ids.filter((id) => id !== gap.ownerId && id !== gap.targetId);
      await grant(world, gap.key, world.prng.pick(others));
      await world.pass(300);
    }),
  "owner killed after a preparation": ({ ownerId, run }) => killForAWhile(run, ownerId),
  "target killed after a preparation": ({ run, targetId }) => killForAWhile(run, targetId),
  "expiry after a preparation": expire,
};

/**
 * The target's calls are lost, so it keeps its result and the planner waits. Meanwhile an operator
 * changes the range, and then grants it to the target. The cluster may reject any of that.
 */
async function behindTargetsBack(
  { key, run: { world }, targetId }: Gap,
  change: (world: DataWorld) => Promise<void>,
): Promise<void> {
  await whileCut(world, { from: [targetId], to: [SERVERS] }, async () => {
    const rejection = await rejectionOf(change(world).then(() => grant(world, key, targetId)));
    if (rejection !== undefined) world.events.say(`the operator gives up: ${rejection.message}`);
  });
}

/** The owner agrees to the hand-over, but never hears of its successor, so its lease runs out. */
async function expire({ ownerId, rangeId, run }: Gap): Promise<void> {
  const { world } = run;
  const application = there(run.application);
  const cut = { from: [SERVERS], to: [ownerId] };
  application.onFlushed = (nodeId, flushedId) => {
    if (nodeId === ownerId && flushedId === rangeId) world.links.cuts.add(cut);
  };
  // Without a flush to wait for, the owner is cut off at about the time of the request.
  await world.pass(run.case.flushes ? STEP_MS : world.between(0, 20));
  application.onFlushed = () => {};
  await whileCut(world, cut, () => world.pass(AWAY_MS));
}

async function killForAWhile({ fleet, world }: FleetRun, id: string): Promise<void> {
  await world.pass(world.between(0, 20));
  fleet.cut(id);
  await world.pass(world.between(0, AWAY_MS));
  await fleet.start(SOUND, id);
}

async function whileCut(world: DataWorld, cut: Cut, work: () => Promise<void>): Promise<void> {
  world.links.cuts.add(cut);
  await work();
  world.links.cuts.delete(cut);
}

async function grant(world: DataWorld, key: string, nodeId: string): Promise<void> {
  const range = await lookUp(world, KEYSPACE, key);
  if (range.owner?.nodeId === nodeId) return;
  const items = [{ ...expectedOf(range), nodeId, incarnation: undefined }];
  const request = { group: range.group, items, onlyUnowned: false, handOver: true };
  await world.cadastre.client.ownership.grant(request);
  await briefly(world, () => world.processes.get(nodeId)?.node?.owns(KEYSPACE, key) === true);
}

function untilReshaped(world: DataWorld, key: string, revision: number): Promise<void> {
  return briefly(world, () => world.map.rangeOf(KEYSPACE, key)?.descriptorRevision !== revision);
}

async function briefly(world: DataWorld, isDone: () => boolean): Promise<void> {
  for (const endMs = world.nowMs + STEP_MS; world.nowMs < endMs && !isDone();) await world.pass(20);
}
