// The stored forms of cluster version 2. A failure here means that an old log cannot be read.
// The layout is described in shard/codec.test.ts.
import { expect, test } from "vitest";
import { decode, encode } from "../../../src/common/base/codec.ts";
import { RootMachine } from "../../../src/directory/machine/root/machine.ts";
import { CLUSTER } from "./root/harness.ts";
import { restore, snapshotOf } from "./snapshots.ts";
import { there } from "../../kit/there.ts";

import { ROOT } from "../../../src/directory/machine/root/features.ts";
import { SHARD } from "../../../src/directory/machine/shard/features.ts";

const NODE = { nodeId: "a", incarnation: 7 };
const LEASE = { leaseDurationMs: 3_000, renewIntervalMs: 1_000 };
const TERMS = { name: "k", ...LEASE, leaseMode: "exclusive", dataKind: "none" };
const POLICY = {
  placement: "auto",
  reassignAfterMs: 5,
  requiredLabels: [{ name: "d", value: "s" }],
};
const KEYS = [Uint8Array.of(0x6d)];

const ROOT_COMMANDS: readonly (readonly [string, object])[] = [
  ["0a 02 00", { kind: "raiseVersion", version: 2, serverIds: [] }],
  [
    "0b 016b 00 00 00 00 b817 e807 01  01 05 01 0164 0173  01 016d  00",
    {
      kind: "createKeyspace",
      settings: { ...TERMS, kind: "range", hashFunction: undefined },
      group: 1,
      profile: { policy: POLICY, splitKeys: KEYS, isDeleting: false },
    },
  ],
  [
    "0c 0161 0175 00 00 00 00 00  01 016b",
    {
      kind: "registerNode",
      nodeId: "a",
      dataUuid: "u",
      start: undefined,
      addresses: [],
      zone: "",
      labels: [],
      capacity: 0,
      keyspaces: ["k"],
    },
  ],
  [
    "0d 01 b817 e807  01 05 01 0164 0173",
    { kind: "updateKeyspace", keyspaceId: 1, ...LEASE, policy: POLICY },
  ],
  ["0f 0161 00 01", { kind: "drainNode", nodeId: "a", incarnation: undefined, isDraining: true }],
  ["0e 01 00", { kind: "deleteKeyspace", keyspaceId: 1, step: "deleting" }],
  ["10 0161 07", { kind: "removeNode", ...NODE }],
];

const SHARD_COMMANDS: readonly (readonly [string, object])[] = [
  [
    "28 01 016b b817 e807 00 00 01 016d",
    { kind: "createKeyspace", terms: { keyspaceId: 1, ...TERMS }, splitKeys: KEYS },
  ],
  [
    "29 0161 07 07 00 0175 09",
    {
      kind: "openSession",
      ...NODE,
      provenSince: 7,
      addresses: [],
      registration: { dataUuid: "u", readRevision: 9 },
    },
  ],
  ["2a 01 0161 07 0175", { kind: "identifySessions", sessions: [{ ...NODE, dataUuid: "u" }] }],
  ["2b 0161 07 0175 01", { kind: "fenceNode", ...NODE, dataUuid: "u", acceptsDataLoss: true }],
  ["2c 01 0161 09", { kind: "forgetNodes", nodeIds: ["a"], rootRevision: 9 }],
  ["2d 01", { kind: "deleteKeyspace", keyspaceId: 1 }],
];

test.each([
  ["root", ROOT_COMMANDS, ROOT.requestCodec],
  ["shard", SHARD_COMMANDS, SHARD.requestCodec],
] as const)("the %s's commands keep their bytes", (_, commands, codec) => {
  for (const [hex, command] of commands) {
    const request = { requestId: undefined, command };
    const bytes = encode(codec as never, request);
    expect(Buffer.from(bytes).toString("hex")).toBe(`00${hex.replaceAll(" ", "")}`);
    expect(decode(codec as never, bytes)).toEqual({ ok: true, value: request });
  }
});

test("the root's state survives a snapshot after each of those commands", () => {
  const machine = new RootMachine();
  const raise = { kind: "raiseVersion", version: 2, serverIds: [1] };
  // The node registers at revision 5, which is its incarnation.
  const [create, ...rest] = ROOT_COMMANDS.slice(1).map(([, one]) =>
    one === there(ROOT_COMMANDS.at(-1))[1] ? { ...one, incarnation: 5 } : one,
  );
  const ready = { kind: "markKeyspaceReady", keyspaceId: 1 };
  const deleted = { kind: "deleteKeyspace", keyspaceId: 1, step: "deleted" };
  const digests = new Set<string>();
  for (const [at, command] of [
    { kind: "initCluster", cluster: CLUSTER },
    raise,
    create,
    ready,
    ...rest,
    deleted,
  ].entries()) {
    const meta = { index: at + 1, term: 1, timeMs: at };
    const { answer } = machine.apply(meta as never, { requestId: undefined, command } as never);
    expect(answer?.result, JSON.stringify(command)).not.toMatchObject({ kind: "refused" });
    const copy = new RootMachine();
    expect(restore(copy, snapshotOf(machine))).toMatchObject({ ok: true });
    expect(copy.state).toEqual(machine.state);
    digests.add(copy.digest());
  }
  expect([digests.size, machine.state.nodes.size, machine.state.keyspaces.size]).toEqual([
    10, 0, 0,
  ]);
});
