// How long a server delays its stop, so that idle clients can learn where the others are (law 47).
import { expect, test } from "vitest";
import { Successors } from "../../src/cli/process/serve-process.ts";
import type { AdminStatus } from "../../src/directory/admin/port.ts";

/** Each list has the members at one second, as `id@address`. Server 3 is the one that stops. */
function delayAfter(lists: readonly string[]): number | undefined {
  const successors = new Successors();
  const delays = lists.map((list, second) => {
    const servers = list.split(" ").map((one) => {
      const [id, grpcAddress] = one.split("@");
      return { serverId: Number(id), grpcAddress };
    });
    return successors.observe({ serverId: 3, servers } as unknown as AdminStatus, 1_000 * second);
  });
  return delays.at(-1);
}

const FIRST = "1@a 2@b 3@c";

test.each([
  ["nothing has changed", [FIRST, FIRST], 0],
  ["one other member is where it was", [FIRST, "1@x 2@b 3@c"], 0],
  ["all others were replaced", [FIRST, "2@b 3@c 4@x", "3@c 4@x 5@y"], 5_000],
  ["all others have moved", [FIRST, "1@x 2@b 3@c", "1@x 2@y 3@c"], 5_000],
  ["one has moved and one was replaced", [FIRST, "1@x 2@b 3@c", "1@x 3@c 4@y"], 5_000],
  ["they moved 5 s ago", [FIRST, ...Array<string>(6).fill("1@x 2@y 3@c")], 1_000],
  ["they moved 6 s ago", [FIRST, ...Array<string>(7).fill("1@x 2@y 3@c")], 0],
  ["it is alone", [FIRST, "3@c"], 0],
])("a stop when %s", (_case, lists, delayMs) => {
  expect(delayAfter(lists)).toBe(delayMs);
});
