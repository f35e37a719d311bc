// Every server judges every crash, so the loss of a whole fleet must cost one step for each node.

import { expect, test, vi } from "vitest";
import { Observations } from "../../../src/directory/balancer/observe/observations.ts";
import { RootMachine } from "../../../src/directory/machine/root/machine.ts";
import { ShardMachine } from "../../../src/directory/machine/shard/machine.ts";
import { GROUP } from "../machine/shard/harness.ts";

/** How often the runs are walked while so many nodes crash at once. */
function walksFor(count: number, hasMembers: boolean): number {
  const [machine, observations] = [new ShardMachine(GROUP), new Observations()];
  const [root, { runs }] = [new RootMachine().state, observations.processes];
  const apply = (timeMs: number, command: object) =>
    machine.apply({ index: machine.revision + 1, term: 1, timeMs } as never, { command } as never);
  const observe = (nowMs: number) =>
    observations.observe({ root, shard: machine.state, nowMs, logTimeMs: nowMs }, []);
  for (let at = 0; at < count; at++)
    apply(0, {
      kind: "openSession",
      nodeId: `n${at}`,
      incarnation: 1,
      provenSince: 1,
      addresses: [],
    });
  observe(0);
  expect(runs.size).toBe(count);
  for (const run of runs.values())
    Object.assign(run, { servingSinceMs: -60_000, member: hasMembers ? run.nodeId : undefined });
  apply(60_000, { kind: "expire" });
  const walks = vi.spyOn(runs, "values");
  observe(60_000);
  expect(runs.size).toBe(0);
  return walks.mock.calls.length;
}

test.each([false, true])("the runs are not walked once for each crash (members: %s)", (has) => {
  expect(walksFor(300, has)).toBe(walksFor(10, has));
});
