/**
 * A keyspace's record in the root: its tagged form, and the forms of the releases before it.
 */

import { expect, test } from "vitest";
import type { GroupId, Revision, ServerId } from "../../../../src/common/base/brands.ts";
import { bytesToHex, hexToBytes, utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { decode, encode } from "../../../../src/common/base/codec.ts";
import { Prng } from "../../../../src/common/base/prng.ts";
import type { RootCommand } from "../../../../src/directory/machine/root/commands.ts";
import { ROOT } from "../../../../src/directory/machine/root/features.ts";
import { keyspaceFieldsCodec } from "../../../../src/directory/machine/root/keyspace-fields.ts";
import { RootMachine } from "../../../../src/directory/machine/root/machine.ts";
import { inReleasedForm } from "../../../../src/directory/machine/past/keyspace-forms.ts";
import { there } from "../../../kit/there.ts";
import { restore, snapshotOf } from "../snapshots.ts";
import { RootHarness, SETTINGS } from "./harness.ts";

const GROUP = 1 as GroupId;
const LABELS = [{ name: "a", value: "b" }];
const CREATE = { kind: "createKeyspace", settings: SETTINGS, group: GROUP } as const;

function raise(version: number): RootCommand {
  return { kind: "raiseVersion", version, serverIds: [1 as ServerId] };
}

function rootAt(version: number): RootHarness {
  const root = new RootHarness();
  root.init();
  root.apply(raise(version));
  return root;
}

/** Any command about keyspaces that release 0.5.0 proposes. */
function releasedCommand(prng: Prng, lastId: number): RootCommand {
  const maybe = <T>(...values: T[]): T | undefined =>
    prng.chance(0.5) ? prng.pick(values) : undefined;
  const keyspaceId = lastId - prng.nextInteger(0, Math.min(lastId, 3));
  const policy = maybe(
    { placement: "auto", reassignAfterMs: 5, requiredLabels: LABELS } as const,
    { placement: "manual", reassignAfterMs: 0, requiredLabels: [] } as const,
  );
  const copies = maybe({ minInSync: 1 }, { minInSync: 2, repairAfterMs: 0 }, { repairAfterMs: 9 });
  const roll = prng.nextInteger(0, 9);
  if (roll < 2) {
    const splitKeys = maybe([utf8ToBytes("m")]) ?? [];
    const profile = policy && { policy, splitKeys, isDeleting: false };
    const settings = { ...SETTINGS, name: `k${lastId}` };
    const placing = { shard: maybe(GROUP), avoided: maybe([2 as GroupId]) };
    return { ...CREATE, settings, profile, replicas: profile && maybe(3), copies, ...placing };
  }
  if (roll < 4) return { kind: "markKeyspaceReady", keyspaceId };
  if (roll < 5) {
    const balancing = { balanceBy: maybe("load" as const), adviseOnly: maybe(true, false) };
    return { kind: "updateBalancing", keyspaceId, ...balancing, splitBytes: maybe(0, 7) };
  }
  if (roll < 7) {
    const step = prng.pick(["deleting", "deleted"] as const);
    return { kind: "deleteKeyspace", keyspaceId, step, purgesData: maybe(true) };
  }
  const terms = { leaseDurationMs: prng.pick([0, 3_000, 10_000]), renewIntervalMs: 3_000 };
  return { kind: "updateKeyspace", keyspaceId, ...terms, policy, copies, replicas: maybe(1, 2, 3) };
}

function rootAfter(seed: number): RootHarness {
  const [root, prng] = [rootAt(6), Prng.fromSeed(seed)];
  for (let sequence = 1; sequence <= 150; sequence++) {
    const id = { clientId: "c", sequence, seenRevision: root.revision, acknowledgedBelow: 0 };
    root.apply(releasedCommand(prng, root.machine.state.lastKeyspaceId), id);
  }
  return root;
}

function copyOf(machine: RootMachine): RootMachine {
  const copy = new RootMachine();
  expect(restore(copy, snapshotOf(machine)).ok).toBe(true);
  return copy;
}

test("at cluster version 6 the root has the digests that release 0.5.0 has after the same log", () => {
  const digests = [1, 2, 3].map((seed) => rootAfter(seed).machine.digest());
  expect(digests).toEqual(["c68c940c996a3b26", "72cfafa2f6b7e4a5", "2899e2b6addf7809"]);
});

test("a root that loaded the released tables equals one that applied the log, at version 7 too", () => {
  for (let seed = 1; seed <= 20; seed++) {
    const root = rootAfter(seed);
    const copy = copyOf(root.machine);
    expect(copy.digest()).toBe(root.machine.digest());
    const { revision } = root.apply(raise(7));
    const meta = { index: revision, term: 1, timeMs: 0 } as never;
    copy.apply(meta, { requestId: undefined, command: raise(7) });
    expect(copy.digest(), `seed ${seed}`).toBe(root.machine.digest());
    const records = root.machine.state.keyspaces.toValues();
    expect(copyOf(copy).state.keyspaces.toValues()).toEqual(records);
  }
});

test("the fields that are set are stored after their tags, and an unknown tag is named", () => {
  const fields = {
    placement: "auto",
    reassignAfterMs: 300,
    requiredLabels: LABELS,
    replicas: 3,
    minInSync: 2,
    repairAfterMs: 0,
    tenantSeparator: "/",
    tenantFields: 0,
    balanceBy: "load",
    adviseOnly: false,
    splitBytes: 9,
    splitKeys: [utf8ToBytes("m")],
    isDeleting: true,
    purgesData: true,
    updatedRevision: 7 as Revision,
    replicasRevision: 6 as Revision,
  } as const;
  const golden =
    "10 0100 02ac02 030101610162 0403 0502 0600 07012f 0800 " +
    "6401 6500 6609 6701016d 6801 6901 6a07 6b06";
  const bytes = encode(keyspaceFieldsCodec, fields);
  expect(bytesToHex(bytes)).toBe(golden.replaceAll(" ", ""));
  expect(decode(keyspaceFieldsCodec, bytes)).toEqual({ ok: true, value: fields });
  const unknown = decode(keyspaceFieldsCodec, there(hexToBytes("016301")));
  expect(unknown).toEqual({ ok: false, error: "tag 99 is unknown" });
});

test.each([
  [{}, 1],
  [{ splitKeys: [utf8ToBytes("m")] }, 2],
  [{ replicas: 3 }, 3],
  [{ placement: "auto", replicas: 3, minInSync: 2 }, 4],
] as const)("a creation with %j has a form of version %i, and one of 7", (fields, version) => {
  const command = { ...CREATE, fields };
  expect([ROOT.versionOf(inReleasedForm(command)), ROOT.versionOf(command)]).toEqual([version, 7]);
  const read = decode(ROOT.commandCodec, encode(ROOT.commandCodec, command));
  expect(read).toEqual({ ok: true, value: command });
});

test("a request that is repeated in the tagged form after the upgrade gets its first answer", () => {
  const root = rootAt(6);
  const terms = { leaseDurationMs: 0, renewIntervalMs: 0 };
  const commands = [
    { ...CREATE, fields: { placement: "auto", replicas: 3 } },
    { kind: "updateKeyspace", keyspaceId: 1, ...terms, fields: { minInSync: 2 } },
  ] as const;
  const seen = { clientId: "c", seenRevision: root.revision, acknowledgedBelow: 0 };
  const first = commands.map(
    (command, at) => root.apply(inReleasedForm(command), { ...seen, sequence: at + 1 }).answer,
  );
  root.apply(raise(7));
  const again = commands.map((one, at) => root.apply(one, { ...seen, sequence: at + 1 }).answer);
  expect(again).toEqual(first.map((answer) => ({ ...answer, replayed: true })));
  expect(root.machine.state.keyspaces.get(1)).toMatchObject({ replicas: 3, minInSync: 2 });
});
