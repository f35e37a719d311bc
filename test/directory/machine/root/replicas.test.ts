/**
 * Changes to a keyspace's number of replicas in the root.
 */

import { expect, test } from "vitest";
import type { GroupId, ServerId } from "../../../../src/common/base/brands.ts";
import { ROOT } from "../../../../src/directory/machine/root/features.ts";
import type { UpdateKeyspace } from "../../../../src/directory/machine/root/keyspace-commands.ts";
import { RootMachine } from "../../../../src/directory/machine/root/machine.ts";
import { replicaCount } from "../../../../src/directory/machine/root/state.ts";
import { restore, snapshotOf } from "../snapshots.ts";
import { RootHarness, SETTINGS } from "./harness.ts";

function update(change: Partial<UpdateKeyspace>): UpdateKeyspace {
  const terms = { leaseDurationMs: 0, renewIntervalMs: 0 };
  return { kind: "updateKeyspace", keyspaceId: 1, ...terms, ...change };
}

function rootWithThree(): RootHarness {
  const root = new RootHarness();
  root.init();
  root.apply({ kind: "raiseVersion", version: 5, serverIds: [1 as ServerId] });
  root.apply({ kind: "createKeyspace", settings: SETTINGS, group: 1 as GroupId });
  root.apply(update({ replicas: 3 }));
  return root;
}

test("the number and its mark outlast a snapshot, and need cluster version 5", () => {
  const { machine } = rootWithThree();
  const copy = new RootMachine(0);
  expect(restore(copy, snapshotOf(machine)).ok).toBe(true);
  expect(replicaCount(copy.state, 1)).toBe(3);
  expect(copy.state.keyspaces.get(1)?.replicasRevision).toBeGreaterThan(0);
  expect(copy.state.keyspaces.get(1)?.settings).toEqual(SETTINGS);
  expect(ROOT.versionOf(update({ replicas: 3 }))).toBe(5);
});

test.each([0, 1])("of a lower number and a higher minimum, the later is refused (%i)", (first) => {
  const root = rootWithThree();
  const changes = [update({ replicas: 1 }), update({ copies: { minInSync: 2 } })];
  const results = (first === 0 ? changes : changes.toReversed()).map(
    (one) => root.apply(one).result,
  );
  expect(results).toMatchObject([{ kind: "keyspaceRecorded" }, { reason: "tooFewReplicas" }]);
});
