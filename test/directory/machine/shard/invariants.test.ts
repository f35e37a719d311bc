// The checks of splits and of the history must notice the faults that they are about.
import { expect, test } from "vitest";
import type { GroupId } from "../../../../src/common/base/brands.ts";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import type { Ledger } from "../../../../src/directory/machine/shard/ledger/ledger.ts";
import type { ShardState } from "../../../../src/directory/machine/shard/state.ts";
import { there } from "../../../kit/there.ts";
import { ShardHarness } from "./harness.ts";

const SPAN = { keyspaceId: 1, startKey: utf8ToBytes("x"), endKey: undefined, group: 2 as GroupId };

test.each<[string, (state: ShardState, ledger: Ledger) => unknown]>([
  ["MS37", (state) => (state.seal = SPAN)],
  ["MS38", (state) => (state.handedOn = [{ ...SPAN, revision: state.revision }])],
  ["MS39", (state) => (state.origin = { group: SPAN.group, revision: 1e9 as never })],
  ["MS40", (_, ledger) => (ledger.floor = { revision: 1e9 as never, wallMs: 0 })],
  ["MS41", (_, ledger) => (ledger.add = () => {})],
])("%s notices a state that breaks it", (name, damage) => {
  const shard = new ShardHarness();
  shard.stamp = { wallMs: 1 };
  shard.split(shard.keyspace("kv"), "g", "m");
  const [left = "", right = ""] = shard.ranges(1).map(({ rangeId }) => rangeId);
  damage(shard.machine.state, there(shard.machine.state.ledger));
  expect(() => shard.merge(left, right)).toThrow(name);
});
