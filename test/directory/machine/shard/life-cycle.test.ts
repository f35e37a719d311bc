// Cluster version 2 in a shard: which node has a range's data, removed nodes, deleted keyspaces.
import { expect, test } from "vitest";
import { Observations } from "../../../../src/directory/balancer/observe/observations.ts";
import { grantsOf } from "../../balancer/model.ts";
import { clusterView } from "../../../../src/directory/balancer/view/read-cluster.ts";
import type { Incarnation, Revision } from "../../../../src/common/base/brands.ts";
import { Prng } from "../../../../src/common/base/prng.ts";
import { RootMachine } from "../../../../src/directory/machine/root/machine.ts";
import type { ShardCommand } from "../../../../src/directory/machine/shard/commands.ts";
import { ShardMachine } from "../../../../src/directory/machine/shard/machine.ts";
import { restore, snapshotOf } from "../snapshots.ts";
import { GROUP, reasonOf, ShardHarness } from "./harness.ts";
import { NODES, randomCommand } from "./random/random-commands.ts";
import { there } from "../../../kit/there.ts";
import { keyspaceWith } from "../root/harness.ts";

const SESSION_MS = 11_000;

const identity = (nodeId: string, incarnation = 1) => ({
  nodeId,
  incarnation: incarnation as Incarnation,
  dataUuid: `uuid-${nodeId}`,
});

/** As a server of version 2 opens a session. */
function open(shard: ShardHarness, id: string, number = 1, readRevision = 5): unknown {
  const { dataUuid, ...owner } = identity(id, number);
  const registration = { dataUuid, readRevision: readRevision as Revision };
  const rest = { provenSince: owner.incarnation, addresses: [], registration };
  return reasonOf(shard.apply({ kind: "openSession", ...owner, ...rest }));
}

function fence(shard: ShardHarness, nodeId: string, acceptsDataLoss = false): unknown {
  return reasonOf(shard.apply({ kind: "fenceNode", ...identity(nodeId), acceptsDataLoss }));
}

/** The nodes that the planner would grant ranges to, if every keyspace were automatic. */
function planned({ machine, timeMs }: ShardHarness): string[] {
  const root = new RootMachine().state;
  for (const nodeId of NODES)
    root.nodes.set(nodeId, {
      ...identity(nodeId),
      capacity: 0,
      labels: [],
      addresses: ["n:1"],
    } as never);
  root.keyspaces.set(1, keyspaceWith({ placement: "auto" }));
  const times = { observations: new Observations(), nowMs: 0, logTimeMs: timeMs };
  const view = clusterView({ root, shard: machine.state, ...times, cursors: new Map() });
  return grantsOf(view).map(({ toNodeId }) => toNodeId);
}

function imported(): ShardHarness {
  const shard = new ShardHarness();
  shard.stage("i", shard.keyspace("k"), 0, [
    ["", "a"],
    ["m", "b"],
  ]);
  shard.commit("i", 1, 2);
  return shard;
}

/** One range, which node a has accepted before it died. */
function orphaned(
  opens: (shard: ShardHarness) => unknown,
  incarnation = 1,
): [ShardHarness, string] {
  const shard = new ShardHarness();
  const { rangeId } = there(shard.ranges(shard.keyspace("k"))[0]);
  opens(shard);
  shard.grant(rangeId, "a");
  shard.accept(rangeId, "a", shard.range(rangeId).epoch, incarnation);
  shard.advance(SESSION_MS);
  open(shard, "c");
  return [shard, rangeId];
}

const merge = (shard: ShardHarness): unknown =>
  shard.merge(there(shard.ranges(1)[0]).rangeId, there(shard.ranges(1)[1]).rangeId);
const upgrade = (shard: ShardHarness): unknown =>
  shard.apply({ kind: "identifySessions", sessions: [] });
const grantedInVersion1 = (shard: ShardHarness): unknown => shard.open("a");
const expire = (shard: ShardHarness): unknown => shard.advance(SESSION_MS);
const split = (shard: ShardHarness): unknown =>
  shard.splitAt(there(shard.ranges(1)[0]).rangeId, "d");

test.each([
  ["merged", [upgrade, merge]],
  ["merged before the upgrade", [merge, upgrade]],
  ["granted before the upgrade and never accepted", [grantedInVersion1, upgrade, expire]],
  ["granted without an identity", [upgrade, grantedInVersion1, expire]],
  ["granted, lost and split", [grantedInVersion1, expire, upgrade, split]],
])("an imported range with local data goes to no empty node once it is %s", (_, steps) => {
  const shard = imported();
  for (const step of steps) step(shard);
  open(shard, "c");
  expect(planned(shard)).toEqual([]);
});

test("a range goes back to the node on record, and is never guessed for an older one", () => {
  const [recorded] = orphaned((shard) => open(shard, "a"));
  const [older] = orphaned(grantedInVersion1);
  expect([planned(recorded), planned(older)]).toEqual([[], []]);
  for (const shard of [recorded, older]) open(shard, "a", 1);
  expect([planned(recorded), planned(older)]).toEqual([["a"], []]);
});

test("a node is not removed while its data is the only copy, even of a range granted elsewhere", () => {
  const [shard, rangeId] = orphaned((one) => open(one, "a"));
  expect(fence(shard, "a")).toBe("dataWaits");
  shard.grant(rangeId, "c");
  expect(fence(shard, "a")).toBe("dataWaits");
  shard.accept(rangeId, "c", shard.range(rangeId).epoch);
  expect(fence(shard, "a")).toBe("done");
});

test("data that is given up frees a range even if its next owner dies before it accepts", () => {
  const [shard, rangeId] = orphaned((one) => open(one, "a"));
  shard.grant(rangeId, "c");
  expect(fence(shard, "a", true)).toBe("done");
  shard.advance(SESSION_MS);
  open(shard, "b");
  expect(planned(shard)).toEqual(["b"]);
});

test("a late removal does not give up the data of a node that has the id by now", () => {
  const [shard, rangeId] = orphaned((one) => open(one, "a", 9), 9);
  expect(fence(shard, "a", true)).toBe("nodeAlive");
  expect(shard.range(rangeId).acceptedEpoch).toBeGreaterThan(0);
});

test("a removed node stays fenced after the shard has forgotten it", () => {
  const [shard] = orphaned((one) => open(one, "a"));
  fence(shard, "a", true);
  expect(planned(shard)).toEqual(["c"]);
  shard.apply({ kind: "forgetNodes", nodeIds: ["a"], rootRevision: 8 as Revision });
  expect(shard.machine.state.incarnations.has("a")).toBe(false);
  expect(open(shard, "a", 1, 7)).toBe("registrationOutdated");
  expect(shard.machine.state.sessions.has("a")).toBe(false);
});

function randomOfVersion2(prng: Prng, shard: ShardHarness, mayDelete: boolean): ShardCommand {
  const { incarnations, sessions } = shard.machine.state;
  const nodeId = prng.pick(NODES);
  if (mayDelete && prng.chance(0.3)) return { kind: "deleteKeyspace", keyspaceId: 2 };
  if (prng.chance(0.05)) {
    const known = identity(nodeId, incarnations.get(nodeId)?.incarnation);
    return { kind: "fenceNode", ...known, acceptsDataLoss: prng.chance(0.5) };
  }
  if (prng.chance(0.03)) {
    const open = sessions.toValues().map((one) => identity(one.nodeId, one.incarnation));
    return { kind: "identifySessions", sessions: open };
  }
  const command = randomCommand(prng, shard);
  if (command.kind !== "openSession") return command;
  const registration = { dataUuid: `uuid-${command.nodeId}`, readRevision: 1 as Revision };
  return { ...command, registration };
}

test("random entries across the upgrade keep the invariants, and every state survives a snapshot", () => {
  let deletions = 0;
  for (let seed = 1; seed <= 25; seed++) {
    const [prng, shard] = [Prng.fromSeed(seed), new ShardHarness()];
    const { machine } = shard;
    for (let entry = 0; entry < 260 && machine.state.deletedKeyspaces.length === 0; entry++) {
      shard.timeMs += prng.nextInteger(0, prng.chance(0.1) ? 8_000 : 300);
      const command =
        entry < 2 * seed ? randomCommand(prng, shard) : randomOfVersion2(prng, shard, entry > 180);
      shard.apply(command);
      const copy = new ShardMachine(GROUP);
      expect(restore(copy, snapshotOf(machine)), `seed ${seed}`).toMatchObject({ ok: true });
      expect(copy.digest(), `seed ${seed}`).toBe(machine.digest());
      deletions += machine.state.deletedKeyspaces.length;
    }
  }
  expect(deletions).toBeGreaterThan(15);
}, 120_000);
