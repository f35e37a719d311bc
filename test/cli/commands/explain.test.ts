// `cadastre explain error`, `explain route` and `explain range`.
import { expect, test } from "vitest";
import type { Epoch, Incarnation, Revision } from "../../../src/common/base/brands.ts";
import type { RangeRecord } from "../../../src/common/wire/api.ts";
import { REASON_NAMES } from "../../../src/common/wire/errors.ts";
import { FakeDirectory } from "./fake-directory.ts";
import { runVerb, type VerbRun } from "./run-verb.ts";

const RANGE = "1.102.1";

/** [-inf, g), [g, m), [m, +inf); n1 owns the second one and has accepted it. */
function demo(change: Partial<RangeRecord> = {}): FakeDirectory {
  const fake = new FakeDirectory();
  fake.addKeyspace("demo", ["g", "m"]);
  fake.addNode("n1");
  fake.addNode("n2");
  fake.setOwner(RANGE, "n1");
  edit(fake, { acceptedEpoch: 103 as Epoch, ...change });
  return fake;
}

function edit(fake: FakeDirectory, change: Partial<RangeRecord>): void {
  const ranges = fake.ranges.get("demo") ?? [];
  const edited = ranges.map((one) =>
    one.descriptor.rangeId === RANGE ? { ...one, ...change } : one,
  );
  fake.ranges.set("demo", edited);
}

function lines(run: VerbRun): string[] {
  expect(run).toMatchObject({ exit: 0, err: "" });
  return run.out.trimEnd().split("\n");
}

test("an error is explained without a server: meaning, action, retry, statuses", async () => {
  const servers = { servers: {} };
  const run = await runVerb(new FakeDirectory(), ["explain", "error", "stale-epoch"], servers);
  expect(lines(run)).toEqual([
    "STALE_EPOCH",
    "The request's route predates the current grant; current descriptors are attached.",
    "Client: refresh that range only, then retry.",
    "Retry: safe after reading the current state.",
    "Status: gRPC ABORTED (10), HTTP 409, exit code 4 of this program.",
  ]);
  const json = await runVerb(new FakeDirectory(), ["explain", "error", "UNCERTAIN", "-o", "json"]);
  expect(json.json()).toEqual({
    code: "UNCERTAIN",
    says: "It may have been applied.",
    client: "repeat it with the same request id only, within ten minutes.",
    outcome: "unknown",
    retry: "sameRequest",
    grpcStatus: { name: "UNAVAILABLE", code: 14 },
    httpStatus: 503,
    exitCode: 5,
  });
});

test("no retry is called safe of what may have been applied, but under the same id", async () => {
  const retryOf = async (code: string): Promise<string | undefined> => {
    const run = await runVerb(new FakeDirectory(), ["explain", "error", code]);
    return lines(run).find((line) => line.startsWith("Retry: "));
  };
  expect(await retryOf("EXPIRED_ID")).toBe("Retry: not safe, it may have been applied.");
  expect(await retryOf("INTERNAL")).toBe("Retry: not safe, it may have been applied.");
  expect(await retryOf("UNCERTAIN")).toContain("with the same request id only");
  expect(await retryOf("OVERLOADED")).toBe("Retry: safe after a delay.");
});

test("without a code every error is listed", async () => {
  const run = await runVerb(new FakeDirectory(), ["explain", "error"]);
  const codes = lines(run).map((line) => line.split(" ")[0]);
  expect(codes).toEqual(["CODE", ...REASON_NAMES]);
});

test("what this program finds by itself is not taken for an unknown error", async () => {
  const run = await runVerb(new FakeDirectory(), ["explain", "error", "CONFLICT"]);
  expect(run).toMatchObject({ exit: 3, out: "" });
  expect(run.err).toContain("CONFLICT comes from this command line program");
});

test.each([
  ["STALE_EPCH", "STALE_EPOCH, STALE_INCARNATION;"],
  ["lease", "LEASE_HELD;"],
  ["OUT_OF_RANGE", "COMPACTED;"],
  ["zzz", undefined],
])("the unknown code %s is answered with those near to it", async (code, nearest) => {
  const run = await runVerb(new FakeDirectory(), ["explain", "error", code]);
  expect(run).toMatchObject({ exit: 3, out: "" });
  const remedy = nearest === undefined ? "" : `The nearest are ${nearest} `;
  expect(run.err).toBe(
    `cadastre: there is no error "${code}". ${remedy}` +
      "`cadastre explain error` lists them all.\n",
  );
});

test("an owned key: why this range, who owns it, until when, who is next", async () => {
  const run = await runVerb(demo(), ["explain", "route", "h"]);
  expect(lines(run)).toEqual([
    "Key h of keyspace demo, the only one, is in range 1.102.1: it is not below g, where it " +
      "begins, and below m, where the next one begins.",
    "n1 (incarnation 11) owns it under epoch 103, the revision at which it was granted.",
    "It has accepted that epoch, and may serve the range while its lease lasts.",
    "Its lease had 8.2s left at the cluster's last log entry; each renewal, due every 3.3s," +
      " resets that to 10s.",
    "Without a renewal it expires within 8.2s, or within 18.2s if the leader changes first," +
      " plus any time without a leader.",
    "No successor is recorded: when the lease ends, nobody owns the range.",
    "To move it now: cadastre grant --keyspace demo --range 1.102.1 --to NODE --hand-over",
  ]);
  const json = await runVerb(demo(), ["explain", "route", "h", "-o", "json"]);
  expect(json.json()).toMatchObject({
    key: { utf8: "h", hex: "68" },
    range: { rangeId: RANGE, epoch: "103", owner: { nodeId: "n1" } },
    leaseRemainingMs: "8200",
    leaseRemainingMaxMs: "18200",
    next: { purpose: "To move it now" },
  });
});

test("a range that was split after the key was looked up is looked up again", async () => {
  const fake = demo();
  const { getRange } = fake.services.directory;
  let reads = 0;
  fake.services.directory.getRange = async (request, context) => {
    reads++;
    return getRange(reads === 1 ? { ...request, rangeId: "1.102.0" } : request, context);
  };
  const run = await runVerb(fake, ["explain", "route", "h"]);
  expect(lines(run)[0]).toContain("is in range 1.102.1");
  expect(reads).toBe(2);
});

test("an owner that has not accepted its epoch serves nothing yet", async () => {
  const fake = demo({ acceptedEpoch: 88 as Epoch });
  const run = await runVerb(fake, ["explain", "range", RANGE]);
  expect(lines(run)[0]).toBe("Range 1.102.1 is [g, m) of keyspace demo.");
  expect(run.out).toContain(
    "cannot serve the range until it does (the last accepted one is 88).\n",
  );
  expect(run.out).toContain("To see whether n1 is running: cadastre node list\n");
});

test("a successor gets the range when the lease ends, by a hand-over, or not at all", async () => {
  const successor = { nodeId: "n2", incarnation: 12 as Incarnation };
  const waits = await runVerb(demo({ successor }), ["explain", "range", RANGE]);
  expect(waits.out).toContain("renewals no longer extend it.\n");
  expect(waits.out).toContain(
    "n2 (incarnation 12) is recorded as successor: it gets the range when the lease ends, or as " +
      "soon as n1 releases it.\n",
  );
  expect(waits.out).toContain("To leave it with n1: cadastre grant --withdraw --range 1.102.1\n");
  const handOverRevision = 300 as Revision;
  const asked = demo({ successor, handOverRevision });
  const handsOver = await runVerb(asked, ["explain", "range", RANGE]);
  expect(handsOver.out).toContain("At revision 300 n1 was asked to hand the range over to n2");
  const gone = demo({ successor });
  gone.addNode("n2");
  expect(gone.nodes.get("n2")?.incarnation).toBe(13);
  const inVain = await runVerb(gone, ["explain", "range", RANGE]);
  expect(inVain.out).toContain("n2 (incarnation 12) is recorded as successor, but has no open");
});

test("after an immediate grant it is said that an earlier owner may still serve the range", async () => {
  const run = await runVerb(demo({ overlapMs: 7_200 }), ["explain", "range", RANGE]);
  expect(run.out).toContain("may serve it under an older epoch for up to 7.2s more");
  const unowned = demo({ overlapMs: 7_200 });
  unowned.setOwner(RANGE, undefined);
  expect((await runVerb(unowned, ["explain", "range", RANGE])).out).toContain("for up to 7.2s");
  const get = await runVerb(demo({ overlapMs: 7_200 }), ["range", "get", RANGE]);
  expect(get.out).toMatch(/granted at once +an earlier owner may serve it for 7.2s more/);
});

test("a restarted owner learns what it waits for", async () => {
  const fake = demo();
  const node = fake.nodes.get("n1");
  if (node === undefined) throw new Error("n1 is registered");
  fake.nodes.set("n1", { ...node, incarnation: 20 as Incarnation, sessionOpen: false });
  const run = await runVerb(fake, ["explain", "range", RANGE]);
  expect(run.out).toContain("A newer process of n1 (incarnation 20) has registered, and gets");
});

test("an unowned range waits for a grant, and says who could take it", async () => {
  const never = await runVerb(demo(), ["explain", "range", "1.102.2"]);
  expect(lines(never).slice(1)).toEqual([
    "Nobody owns it: it was never granted.",
    "It waits for a grant and has no pending assignment. It could go to n1, n2.",
    "To grant it: cadastre grant --keyspace demo --range 1.102.2 --to n1",
  ]);
  const released = demo();
  released.setOwner(RANGE, undefined);
  released.nodes.clear();
  const run = await runVerb(released, ["explain", "range", RANGE]);
  expect(lines(run).slice(1)).toEqual([
    "Nobody has owned it since revision 104; its last epoch was 103, and the next is larger.",
    "It waits for a grant, and no storage node has an open session.",
    "To start one: cadastre node run NODE --keyspace demo --data-dir DIR",
  ]);
});

test("an unowned range that is intended for a node says why that does not have it", async () => {
  const fake = demo();
  fake.setIntended("1.102.2", "n3");
  const waits = async (): Promise<string | undefined> =>
    lines(await runVerb(fake, ["explain", "route", "z"]))[2];
  const late = "; the node gets the range when it opens a session.";
  expect(await waits()).toBe(
    `It has a pending assignment to n3, which has never registered${late}`,
  );
  fake.addNode("n3", { sessionOpen: false });
  expect(await waits()).toBe(`It has a pending assignment to n3, which has no open session${late}`);
  const node = fake.nodes.get("n3");
  if (node === undefined) throw new Error("n3 is registered");
  fake.nodes.set("n3", { ...node, sessionRemainingMs: 7_250 });
  expect(await waits()).toContain("the previous process's session ends, within 7.2s unless");
  fake.nodes.set("n3", { ...node, sessionOpen: true });
  expect(await waits()).toContain("has just opened its session");
});

test("a token is explained as one; a range that is not there is not found", async () => {
  const fake = new FakeDirectory();
  fake.addKeyspace("ring", [], "hash");
  const run = await runVerb(fake, ["explain", "route", "--keyspace", "ring", "--", "-42"]);
  expect(lines(run)[0]).toBe(
    "Token -42 of keyspace ring is in range 1.102.0: the keyspace has no other range.",
  );
  const missing = await runVerb(fake, ["explain", "range", "1.1.1"]);
  expect(missing.exit).toBe(3);
});
