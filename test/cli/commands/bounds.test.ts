// `cadastre split` and `merge`, against whole servers on virtual time: the owner is asked first.
import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { expectedOf } from "../../../src/library/client/expected-range.ts";
import type { ApiServices } from "../../../src/common/wire/api-services.ts";
import { clusterWith, freshId, grant, join, ranges } from "../../kit/virtual/calls.ts";
import { SHARD, WAIT } from "../../kit/virtual/cluster.ts";
import { FakeDirectory } from "./fake-directory.ts";
import { runVerb, type VerbRun } from "./run-verb.ts";

/** One range of n1, which answers a wish for a split in this manner; runs verbs on it. */
async function ownedBy(
  manner: "silent" | "shifting" | "refusing",
): Promise<(line: string) => Promise<VerbRun>> {
  const cluster = await clusterWith([], { count: 1 });
  const at = await cluster.leader(SHARD);
  const real = cluster.at(at);
  const holder = { owner: await join(cluster, at, "n1"), group: SHARD };
  await grant(cluster, at, [0], holder.owner);
  const held = (await ranges(cluster, at)).map(({ descriptor }) => descriptor);
  await cluster.answer(real.ownership.accept({ ...holder, ranges: held }, WAIT));
  const splitRange: ApiServices["ownership"]["splitRange"] = async (request, context) => {
    const answer = await real.ownership.splitRange(request, context);
    const wished = answer.ok ? answer.value.ranges[0] : undefined;
    if (wished?.wish === undefined) return answer;
    const { descriptor, wish } = wished;
    if (manner === "shifting") {
      const split = { range: expectedOf(descriptor), splitKey: utf8ToBytes("p"), atOnce: true };
      await real.ownership.splitRange({ requestId: freshId(), group: SHARD, ...split }, WAIT);
    } else if (manner === "refusing") {
      const { epoch, rangeId } = descriptor;
      const refusal = { rangeId, epoch, wishRevision: wish.revision, why: "busy" };
      await real.ownership.refuseBounds({ ...holder, ...refusal }, WAIT);
    }
    return answer;
  };
  const servers = { "server-1:1": { ...real, ownership: { ...real.ownership, splitRange } } };
  let runs = 0;
  return (line) => {
    const argv = [...line.split(" "), "--keyspace", "demo"];
    return cluster.result(runVerb(new FakeDirectory(), argv, { servers, seed: ++runs }));
  };
}

test("the bounds that are printed are those that the owner chose", async () => {
  const run = await ownedBy("shifting");
  expect((await run("split a --at m")).out).toMatch(/\[-inf, p\) now, and \S+ is \[p, \+inf\)/);
});

test("an owner's refusal is told in its words, and --now does not ask", async () => {
  const run = await ownedBy("refusing");
  expect((await run("split a --at m")).err).toContain("n1 refuses: busy");
  expect((await run("split a --at m --now -o json")).json()).toMatchObject({ owner: "unasked" });
});

test("a silent owner holds up neither a split nor a merge; the last range has no next", async () => {
  const run = await ownedBy("silent");
  expect((await run("split a --at m --wait 1s -o json")).json()).toMatchObject({ owner: "silent" });
  expect((await run("merge z")).exit).toBe(2);
  expect((await run("merge a --wait 1s")).out).toContain("is [-inf, +inf) now");
});
