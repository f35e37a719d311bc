/** Changes to ranges that a split has moved: none fails for that, and none runs twice (law 5). */

import { expect, test } from "vitest";
import type { GroupId } from "../../../../src/common/base/brands.ts";
import { utf8ToBytes } from "../../../../src/common/base/bytes.ts";
import { sendGrants } from "../../../../src/cli/verbs/grant/send-grants.ts";
import { asCoordinationError } from "../../../../src/library/client/errors.ts";
import { expectedOf } from "../../../../src/library/client/expected-range.ts";
import { SHARD } from "../../../kit/virtual/cluster.ts";
import { grantOf, keyspace, splittable } from "./world.ts";

test("the library follows a range over two splits, unless it is told to stay", async () => {
  const { at, client, run, split } = await splittable();
  const request = {
    group: SHARD,
    range: expectedOf(await run(at("h"))),
    splitKey: utf8ToBytes("x"),
  };
  await run(split("e", "g"));
  const staying = run(client.ownership.splitRange(request, { stayInGroup: true }));
  const refusal = { reason: "WRONG_GROUP", metadata: { moved_to: "3" } };
  await expect(staying).rejects.toMatchObject({ refusal });
  expect((await run(client.ownership.splitRange(request))).header.group).toBe(3);
  const [left, right] = [expectedOf(await run(at("h"))), expectedOf(await run(at("x")))];
  await run(client.ownership.mergeRanges({ group: SHARD, left, right }));
  const retired = run(client.ownership.splitRange({ ...request, range: right }));
  await expect(retired).rejects.toMatchObject({ reason: "NOT_FOUND" });
});

test("a request that ran before the split is replayed, whichever shard is asked", async () => {
  const { at, client, clients, run, split } = await splittable();
  const request = {
    ...grantOf([await run(at("h"))]),
    requestId: await run(client.newRequestId(SHARD)),
  };
  const { revision } = (await run(client.ownership.grant(request))).header;
  await run(split("e", "g"));
  for (const group of [1, 2, 3] as GroupId[]) {
    const again = await run(clients.client("other").ownership.grant({ ...request, group }));
    expect(again).toMatchObject({ replayed: true, header: { revision } });
  }
});

test("a request whose answer from the new shard was lost is replayed under either id", async () => {
  const { at, client, clients, grant, run, split } = await splittable();
  const request = grantOf([await run(at("h"))]);
  const first = await run(client.newRequestId(SHARD));
  await run(split("e"));
  // The new shard's mark for this client passes the first id.
  await run(grant("f"));
  clients.tamper = ({ method }, answer) => (method === "grant" && answer.ok ? undefined : answer);
  const sent = client.ownership.grant({ ...request, requestId: first });
  const lost = await run(sent.then(() => undefined, asCoordinationError));
  expect(lost?.outcome).toBe("unknown");
  clients.tamper = (_call, answer) => answer;
  const repeats = [
    [client, first],
    [client, lost?.requestId],
    [clients.client("other"), lost?.requestId],
  ] as const;
  for (const [{ ownership }, requestId] of repeats) {
    expect((await run(ownership.grant({ ...request, requestId }))).replayed).toBe(true);
  }
});

test("a grant over two shards changes nothing, and the CLI divides it", async () => {
  const { at, client, run, split } = await splittable();
  const { ranges } = await run(client.directory.listRanges({ keyspace }));
  const both = [await run(at("d")), await run(at("e"))];
  await run(split("e"));
  for (const items of [both, both.toReversed()]) {
    await expect(run(client.ownership.grant(grantOf(items)))).rejects.toThrow(
      "different metadata shards",
    );
  }
  const { signal } = new AbortController();
  const manner = { onlyUnowned: true, handOver: false, nowWhy: undefined };
  const assignments = ranges.map((item) => ({ item, nodeId: "n2" }));
  const report = await run(
    sendGrants(client, assignments, { ...manner, call: {}, signal, onProgress: () => {} }),
  );
  expect(report.done.map(({ outcome }) => outcome.kind)).toEqual(ranges.map(() => "granted"));
});
