// Who is signalled and when, on a made-up table of processes: cases that real ones cannot stage.

import { expect, test } from "vitest";
import { GracefulStop } from "../../../src/cli/sidecar/child/graceful-stop.ts";
import { type ProcessEntry, tableOf } from "../../../src/cli/sidecar/child/process-table.ts";
import { ProcessTree } from "../../../src/cli/sidecar/child/process-tree.ts";

/** Above any real process id. */
const [LEADER, CHILD] = [10_000_001, 10_000_002];

function entry(pid: number, parent: number, more: Partial<ProcessEntry> = {}): ProcessEntry {
  const place = { group: LEADER, session: LEADER };
  return { pid, parent, start: "1", name: "app", isStopped: false, ...place, ...more };
}

function started(answer: "sent" | "denied" = "sent") {
  const system = { all: [entry(LEADER, process.pid), entry(CHILD, LEADER)] };
  const table = { ...tableOf("none"), list: () => system.all };
  const tree = new ProcessTree({
    table,
    mark: "a.1.1",
    reaper: () => undefined,
    signal: () => answer,
  });
  tree.onStarted({ pid: LEADER, start: "1" });
  expect(tree.members()).toEqual(system.all);
  return { system, tree };
}

test("an orphan that was seen once stays a member, but the next user of its id is none", () => {
  const { system, tree } = started();
  system.all = [entry(CHILD, 1, { session: CHILD })];
  expect(tree.members()).toEqual(system.all);
  system.all = [entry(CHILD, 1, { session: CHILD, start: "2" })];
  expect(tree.members()).toEqual([]);
});

test.each([[[]], [[entry(LEADER, 1, { start: "2" })]]])(
  "a later session with the command's id is not the service's (%#)",
  (between) => {
    const { system, tree } = started();
    for (system.all of [between, [entry(CHILD, 1, { start: "2" })]]) {
      expect(tree.members()).toEqual([]);
    }
  },
);

test.each(["sent", "denied"] as const)(
  "a process is a survivor though SIGKILL was %s",
  async (how) => {
    const { system, tree } = started(how);
    system.all.shift();
    expect(await tree.kill(0)).toEqual([{ pid: CHILD, name: "app", isDenied: how === "denied" }]);
    system.all = [];
    expect(await tree.kill(0)).toEqual([]);
  },
);

const PLAIN = { name: "app", handles: true, exits: false, group: LEADER, closesPort: false };

test.each([
  ["a shell that dies of the signal", { name: "sh", handles: false, exits: true }, [1]],
  ["a wrapper that exits", { exits: true }, [1_001]],
  ["a wrapper that has forwarded and exits", { exits: true, closesPort: true }, []],
  ["a master in its process group", {}, [2_000]],
  ["a master that has forwarded", { closesPort: true }, []],
  ["a supervisor", { group: CHILD }, []],
  ["a shell with a trap", { name: "bash", group: CHILD }, [2_000]],
])("when the child of %s gets SIGTERM", (_, differences, expected) => {
  const { closesPort, exits, group, handles, name } = { ...PLAIN, ...differences };
  const both = [entry(LEADER, 1, { name }), entry(CHILD, LEADER, { group })];
  let holdsPort = true;
  const traitsOf = ({ pid }: ProcessEntry) => ({
    handlesTerm: handles || pid === CHILD,
    holdsPort,
  });
  const stop = new GracefulStop(both, { limitMs: 4_000, group: LEADER, traitsOf });
  expect(stop.due(both, 0)).toEqual(both.slice(0, 1));
  holdsPort = !closesPort;
  const times = Array.from({ length: 4_000 }, (__, n) => n + 1);
  expect(times.filter((ms) => stop.due(both.slice(exits ? 1 : 0), ms).length > 0)).toEqual(
    expected,
  );
});
