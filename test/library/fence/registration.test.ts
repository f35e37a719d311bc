// How a seat registers, against a fake directory.
import { expect, test } from "vitest";
import { ok } from "../../../src/common/base/result.ts";
import type * as api from "../../../src/common/wire/api.ts";
import { header, refuse } from "../client/support.ts";
import { FakeDirectory } from "./fake-directory.ts";

test("a seat registers with what proves the end of the process before, and says if it did (law 13)", async () => {
  const directory = new FakeDirectory();
  const start = { bootId: "0".repeat(32), lockFile: "8:77", startCount: 5 };
  const sent: unknown[] = [];
  directory.override = (method, request: api.RegisterRequest) => {
    if (method !== "register") return undefined;
    sent.push(request.start);
    const answer = { incarnation: 9, predecessor: 7, proven: true };
    const head = header({ group: 0, revision: 9 });
    return ok({ header: head, ...answer, shardGroups: [1], replayed: false });
  };
  await directory.seat({ start });
  await directory.clock.settle();
  expect(sent).toEqual([start]);
  expect(directory.events[0]).toMatchObject({
    kind: "registered",
    incarnation: 9,
    predecessor: 7,
    proven: true,
  });
});

test("a seat whose request id was made from a replaying server's revision registers anew", async () => {
  const directory = new FakeDirectory();
  const refusals = [refuse("UNCERTAIN"), refuse("EXPIRED_ID", { metadata: { revision: "8000" } })];
  const seen: number[] = [];
  directory.override = (method, request: api.RegisterRequest) => {
    if (method !== "register") return undefined;
    seen.push(request.requestId.seenRevision);
    return refusals.shift();
  };
  await directory.seat();
  expect(seen).toHaveLength(3);
  expect(seen.at(-1)).toBe(8_000);
});

test.each([
  ["another cluster stops", { clusterId: "f".repeat(32) }, ["CLUSTER_MISMATCH"]],
  ["its own cluster keeps asking", {}, []],
])("a seat that is unknown to %s", async (_name, fields, reasons) => {
  const directory = new FakeDirectory();
  await directory.seat();
  await directory.clock.settle();
  const head = header({ group: 0, revision: 1_000, ...fields });
  directory.override = (method) => {
    if (method === "renew") return refuse("NO_SESSION");
    if (method === "openSession") return refuse("NOT_FOUND");
    return method === "listKeyspaces" ? ok({ header: head, keyspaces: [] }) : undefined;
  };
  await directory.pass(10_000);
  const stops = directory.events.flatMap((event) => (event.kind === "stopped" ? event.reason : []));
  expect(stops).toEqual(reasons);
});
