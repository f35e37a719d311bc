// Tokens and tickets as input, and the cluster version that Heartbeat needs.

import { expect, test } from "vitest";
import { bytesToHex, hexToBytes } from "../../../../src/common/base/bytes.ts";
import { TICKETS_MAX, TOKEN_BYTES_MAX } from "../../../../src/common/wire/limits.ts";
import { HEARTBEAT } from "../../../../src/common/wire/streams/heartbeat.ts";
import {
  decodeTicket,
  decodeToken,
  encodeToken,
} from "../../../../src/directory/server/features/heartbeat/token.ts";
import { there } from "../../../kit/there.ts";
import { beatOf, Rig, valueOf } from "./rig.ts";

test.each([
  [{ nodeId: "b" }, "INVALID"],
  [{ clusterId: "other" }, "TRANSIENT"],
  [{ generation: 1 }, "TRANSIENT"],
  [{ incarnation: 1 as never }, "STALE_INCARNATION"],
])("a token with %j extends nothing", async (change, reason) => {
  const rig = await Rig.start();
  const node = await rig.owner("a", [""]);
  node.kill();
  const token = encodeToken({ ...there(decodeToken(node.token)), ...change });
  expect(await rig.beatOnce({ token })).toMatchObject({ error: { reason } });
  expect(Object.keys(valueOf(await rig.beatOnce({ token: node.token })).leases)).toHaveLength(1);
});

test("a damaged token or ticket is rejected by its field", async () => {
  const rig = await Rig.start();
  const { token } = await rig.owner("a", [""]);
  for (const at of token.keys()) {
    for (const damaged of [token.with(at, there(token[at]) ^ 1), token.subarray(0, at || 1)])
      expect(await rig.beatOnce({ token: damaged })).toMatchObject({ error: { field: "token" } });
  }
  const done = [token.subarray(0, 20)];
  expect(await rig.beatOnce({ token, done })).toMatchObject({ error: { field: "done[0]" } });
});

test.each([0, 1])("a beat that is %i above a limit", (excess) => {
  const token = new Uint8Array(TOKEN_BYTES_MAX + excess);
  const done = Array.from({ length: TICKETS_MAX + excess }, () => Uint8Array.of(1));
  for (const more of [{ token }, { done }, { refused: done }, { clockMs: 2 ** 48 + excess }])
    expect(HEARTBEAT.decodeRequest(HEARTBEAT.encodeRequest(beatOf("a", more))).ok).toBe(!excess);
});

test("a repeated beat registers once, on whichever server", async () => {
  const rig = await Rig.start();
  const { token } = valueOf(await rig.beatOnce({}));
  const first = valueOf(await rig.beatOnce({ token }, 2));
  expect(valueOf(await rig.beatOnce({ token }, 3)).token).toEqual(first.token);
  expect(decodeToken(first.token)?.incarnation).toBe(there(rig.root.nodes.get("a")).incarnation);
});

test("a crowd of new nodes is told to take turns, and a later node is not", async () => {
  const rig = await Rig.start({ count: 1 });
  for (let at = 0; at < 200; at++) rig.launch(`n${at}`);
  await rig.clock.advance(100);
  expect(rig.root.nodes.size).toBeGreaterThanOrEqual(100);
  expect(rig.root.nodes.size).toBeLessThan(110);
  await rig.clock.advance(1_600);
  expect([rig.root.nodes.size, valueOf(await rig.beatOnce({})).nextMs]).toEqual([200, 0]);
});

test("two clones of a node are told apart at their second beat", async () => {
  const rig = await Rig.start();
  const node = await rig.owner("a", [""]);
  node.kill();
  const next = async (token: Uint8Array) => valueOf(await rig.beatOnce({ token })).token;
  const [one, other] = [await next(node.token), await next(node.token)];
  await next(one);
  await expect(next(other)).rejects.toThrow("SESSION_CLOSED");
});

// Running nodes hold these bytes while their servers are upgraded. Never change them.
test("form 1 of tokens and tickets stays readable", () => {
  const token = there(
    decodeToken(there(hexToBytes("013d85eac60163010102016e016903040105060708090e0b0a010c010d01"))),
  );
  const { view, ...cursor } = there(token.cursors[0]);
  expect(token).toMatchObject({ clusterId: "c", founderMark: 1, generation: 2, nodeId: "n" });
  expect(token).toMatchObject({ clientId: "i", seenRevision: 3, incarnation: 4 });
  expect(cursor).toEqual({
    group: 5,
    sequence: 6,
    nonce: 7,
    lastNonce: 8,
    marginMs: 9,
    untilMs: 14,
  });
  expect(view).toMatchObject({
    revision: 11,
    edition: 10,
    listing: { keyspaceId: 12, mustRepeat: true },
  });
  expect(bytesToHex(there(view.listing).key)).toBe("0d");
  expect(decodeTicket(there(hexToBytes("011699cc64010172020304")))).toEqual({
    group: 1,
    rangeId: "r",
    epoch: 2,
    descriptorRevision: 3,
    handOverRevision: 4,
  });
});
