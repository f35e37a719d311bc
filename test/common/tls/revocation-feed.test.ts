// The copy of the revocation list that sidecars, gateways, routers and nodes keep.
import { KNOWN_DIGESTS_MAX } from "../../../src/common/wire/limits.ts";
import { PassThrough } from "node:stream";
import { watchPeer } from "../../../src/common/tls/revoked-peer.ts";
import { expect, test, vi } from "vitest";
import { OTHER_LIST_MS } from "../../../src/library/client/grpc/revocation-feed.ts";
import { electedCluster } from "../../kit/virtual/calls.ts";
import { WAIT } from "../../kit/virtual/cluster.ts";
import { hasSettled } from "../../kit/virtual/time.ts";
import { Publisher } from "./published.ts";

const node = (name: string) =>
  ({ identity: { role: "node", name, keyspaces: undefined }, serial: "serial A1" }) as const;

test.each([
  ["node/a", true],
  ["subject a", true],
  ["serial=00:a1", true],
  ["reader/a\nnode/b\nserial A10\n# node/a", false],
])("the line %j reaches the feed as the servers read it", async (text, isRevoked) => {
  const servers = new Publisher();
  await servers.publish(text);
  expect(servers.feed.includes(node("a"))).toBe(isRevoked);
});

test("entries travel and listeners run only after a change, and tokens stay behind", async () => {
  const [servers, listener] = [new Publisher(), vi.fn<() => void>()];
  servers.feed.onChange(listener);
  await servers.clock.advance(60_000);
  expect(servers.answers).toEqual([]);
  await servers.publish("node/a\nnode/b\ntoken secret");
  await servers.publish("node/b # the same list\nnode/a", 2);
  await servers.clock.advance(600_000);
  await servers.publish("node/c");
  const sent = servers.answers.map(({ entries }) => entries).filter(({ length }) => length > 0);
  expect(sent).toEqual([["node/a", "node/b"], ["node/c"]]);
  expect(listener).toHaveBeenCalledTimes(2);
  servers.feed.close();
  expect(servers.clock.pendingCount).toBe(0);
});

test("a server without a quorum still gives its list", async () => {
  const { cluster, follower } = await electedCluster();
  for (const id of cluster.runningIds) if (id !== follower) cluster.crash(id);
  await cluster.clock.advance(30_000);
  const asked = cluster.at(follower).cluster.getRevocations({ knownDigests: [] }, WAIT);
  expect(await cluster.answer(asked)).toMatchObject({
    header: { serverId: follower },
    entries: [],
  });
});

test("a server that lags cannot undo a revocation, but the one that gave it can", async () => {
  const servers = new Publisher();
  await servers.publish("node/a", 1);
  await servers.publish("", 2);
  expect(servers.feed.includes(node("a"))).toBe(true);
  await servers.publish("", 1);
  expect(servers.feed.includes(node("a"))).toBe(false);
});

test.each([2, 0])("an entry ends when only server %i has answered for long", async (serverId) => {
  const servers = new Publisher();
  await servers.publish("node/a", Math.min(serverId, 1));
  await servers.publish("", serverId);
  expect(servers.feed.includes(node("a"))).toBe(true);
  await servers.clock.advance(OTHER_LIST_MS);
  expect(servers.feed.includes(node("a"))).toBe(false);
});

test("no more lists are kept than a request can name", async () => {
  const servers = new Publisher();
  const names = Array.from({ length: 2 * KNOWN_DIGESTS_MAX }, (_, n) => `n${n}`);
  for (const name of names) await servers.publish(`node/${name}`, 0);
  const kept = names.filter((name) => servers.feed.includes(node(name)));
  expect(kept).toEqual(names.slice(KNOWN_DIGESTS_MAX));
});

test.each(["unavailable", "refusing"] as const)("the list outlasts %s servers", async (trouble) => {
  const servers = new Publisher();
  await servers.publish("node/a");
  servers.trouble = trouble;
  await servers.clock.advance(10 * OTHER_LIST_MS);
  expect(servers.feed.includes(node("a"))).toBe(true);
  servers.trouble = undefined;
  await servers.publish("node/b");
  expect(servers.feed.includes(node("b"))).toBe(true);
});

test.each([
  ["unavailable", false],
  ["silent", false],
  ["refusing", true],
] as const)("if servers are %s at first, no list is known", async (trouble, isWithheld) => {
  const servers = Object.assign(new Publisher(), { trouble });
  const waits = [servers.feed.whenTried(), servers.feed.whenKnown()].map(hasSettled);
  await servers.clock.advance(60_000);
  expect(waits.map((isOver) => isOver())).toEqual([true, false]);
  expect([servers.feed.isKnown, servers.feed.isWithheld]).toEqual([false, isWithheld]);
  expect(servers.warnings).toHaveLength(isWithheld ? 1 : 0);
});

test("no node is trusted while the servers refuse to give their list", async () => {
  const servers = Object.assign(new Publisher(), { trouble: "refusing" as const });
  const peer = { socket: new PassThrough(), certificate: { serialNumber: "01" } as never };
  await servers.publish("");
  expect(watchPeer(servers.feed, peer)?.message).toContain("refuse to give their revocation list");
  Object.assign(servers, { trouble: undefined });
  await servers.publish("");
  expect(watchPeer(servers.feed, peer)).toBeUndefined();
});
