import { afterEach, expect, test } from "vitest";
import { type ServiceError, status } from "@grpc/grpc-js";
import { PEER_PROTOCOL_VERSION } from "../../../src/directory/net/wire/peer.ts";
import type { Revision } from "../../../src/common/base/brands.ts";
import { crc32c } from "../../../src/common/base/crc32c.ts";
import type { ServerList } from "../../../src/directory/machine/root/types.ts";
import type { Envelope } from "../../../src/directory/raft/messages.ts";
import { openPeerChannel, type PeerChannel } from "../../../src/directory/net/peer-channel.ts";
import { channelOptions, DEFAULT_TUNING } from "../../../src/directory/net/tuning.ts";
import type {
  Hello,
  PeerFrame,
  PeerFrame__Output,
} from "../../../src/common/wire/generated/peer.ts";
import {
  append,
  closeAll,
  CLUSTER,
  connected,
  envelope,
  heartbeat,
  id,
  peerList,
  startPair,
  startProxy,
  startServer,
  type TestServer,
  until,
} from "../../integration/net/support.ts";

const channels: PeerChannel[] = [];

afterEach(async () => {
  for (const channel of channels.splice(0)) channel.cut();
  await closeAll();
});

interface RawStream {
  readonly frames: PeerFrame__Output[];
  readonly write: (frame: PeerFrame) => void;
  readonly error: () => ServiceError | undefined;
}

/** A stream to a server under test, to say on it what no Cadastre server would. */
function rawStream(server: TestServer): RawStream {
  const channel = openPeerChannel(server.network.address, channelOptions(DEFAULT_TUNING));
  channels.push(channel);
  const call = channel.client.exchange();
  const frames: PeerFrame__Output[] = [];
  let error: ServiceError | undefined;
  call.on("data", (frame: PeerFrame__Output) => frames.push(frame));
  call.on("error", (cause: ServiceError) => {
    error ??= cause;
  });
  return { frames, write: (frame) => call.write(frame), error: () => error };
}

const HELLO: Hello = {
  protocolVersion: PEER_PROTOCOL_VERSION,
  clusterId: CLUSTER,
  fromServer: 1,
  toServer: 2,
  bootNonce: "n",
  attempt: 1,
  storeUuid: "store 1",
};

/** `heartbeat(round)` as the loader takes it. */
function rawHeartbeat(round: number) {
  return { group: 1, fromReplica: 1, toReplica: 2, term: 3, heartbeat: { round } };
}

const NOWHERE = { 1: "127.0.0.1:1" };

test("two servers connect, and messages go both ways over one stream", async () => {
  const { one, two } = await startPair();
  one.network.transport.send(id.server(2), append(0, [10]));
  two.network.transport.send(id.server(1), heartbeat(7));
  await until("both arrive", () => one.received.length === 1 && two.received.length === 1);
  expect(two.received[0]).toEqual({ from: 1, envelope: append(0, [10]) });
  expect(one.received[0]).toEqual({ from: 2, envelope: heartbeat(7) });
  expect([...one.told, ...two.told]).toEqual(["reachable 2", "reachable 1"]);
});

test("what is sent in one turn leaves in one frame", async () => {
  const { one, two } = await startPair();
  const [before] = one.network.stats();
  for (let i = 0; i < 100; i++) one.network.transport.send(id.server(2), heartbeat(i));
  await until("all arrive", () => two.received.length === 100);
  const [after] = one.network.stats();
  expect((after?.framesSent ?? 0) - (before?.framesSent ?? 0)).toBe(1);
  const rounds = two.received.map(
    ({ envelope: { message } }) => "round" in message && message.round,
  );
  expect(rounds).toEqual(Array.from({ length: 100 }, (_, i) => i));
});

test("a server hears of newer servers on the stream that it has, though idle, and once", async () => {
  const heard: number[] = [];
  const known: ServerList[] = [];
  const two = await startServer({ self: 2, peers: NOWHERE, standing: { servers: () => known[0] } });
  const one = await startServer({
    self: 1,
    peers: { 2: two.network.address },
    standing: { onServers: ({ revision }) => void heard.push(revision) },
  });
  await connected(one, two);
  known.push({ revision: 9 as Revision, servers: [] });
  await until("a sign of life brings it", () => heard.length > 0);
  for (const round of [1, 2, 3]) {
    two.network.transport.send(id.server(1), heartbeat(round));
    await until("it arrives", () => one.received.length === round);
  }
  expect(heard).toEqual([9]);
});

test("three servers make three streams", async () => {
  const three = await startServer({ self: 3, peers: { 1: "127.0.0.1:1", 2: "127.0.0.1:1" } });
  const two = await startServer({ self: 2, peers: { ...NOWHERE, 3: three.network.address } });
  const one = await startServer({
    self: 1,
    peers: { 1: "127.0.0.1:1", 2: two.network.address, 3: three.network.address },
  });
  await connected(one, two);
  await connected(two, three);
  const streams = [one, two, three].map(({ network }) => network.stats().map((s) => s.streams));
  expect(streams).toEqual([
    [1, 1],
    [1, 1],
    [1, 1],
  ]);
});

test.each<[string, Hello, status, RegExp]>([
  ["another cluster", { clusterId: "b" }, status.FAILED_PRECONDITION, /cluster mismatch/],
  ["another server", { toServer: 3 }, status.FAILED_PRECONDITION, /wrong server/],
  ["a server that is no peer", { fromServer: 7 }, status.PERMISSION_DENIED, /unknown peer/],
  ["the server itself", { fromServer: 2 }, status.PERMISSION_DENIED, /unknown peer/],
  [
    "another protocol",
    { protocolVersion: PEER_PROTOCOL_VERSION + 1 },
    status.FAILED_PRECONDITION,
    /peer protocol \d/,
  ],
  ["server 0", { fromServer: 0 }, status.INVALID_ARGUMENT, /fromServer/],
])("a Hello of %s is refused by name, logged once, and nothing is delivered", async (...row) => {
  const [, change, code, details] = row;
  const two = await startServer({ self: 2, peers: NOWHERE });
  for (let attempt = 0; attempt < 3; attempt++) {
    const stream = rawStream(two);
    stream.write({ hello: { ...HELLO, ...change } });
    stream.write({ batch: { envelopes: [rawHeartbeat(1)] } });
    await until("it is refused", () => stream.error() !== undefined);
    expect(stream.error()?.code).toBe(code);
    expect(stream.error()?.details).toMatch(details);
    expect(stream.frames).toMatchObject([{ refusal: { details: stream.error()?.details } }]);
  }
  expect([two.received, two.told]).toEqual([[], []]);
  expect(two.log.map(({ event }) => event)).toEqual(["peerRefused"]);
});

test("a Hello from a peer that should be dialled is refused", async () => {
  const one = await startServer({ self: 1, peers: { 2: "127.0.0.1:1" } });
  const stream = rawStream(one);
  stream.write({ hello: { ...HELLO, fromServer: 2, toServer: 1 } });
  await until("it is refused", () => stream.error() !== undefined);
  expect(stream.error()?.details).toMatch(/wrong direction/);
});

const KNOCKING = {
  standing: { servers: (): ServerList => ({ revision: 9 as Revision, servers: [] }) },
  tuning: { knockMs: 5 },
};

test.each([
  ["does not know it", {}],
  ["knows an old address", { 4: "127.0.0.1:1" }],
])(
  "a server knocks at a peer that %s, and is dialled; no log has its direction",
  async (_, peers) => {
    let knocks = 0;
    const onServers = (): void => {
      if (++knocks === 3) one.network.setPeers(peerList({ 4: four.network.address }));
    };
    const one = await startServer({ self: 1, peers, standing: { onServers } });
    const four = await startServer({ self: 4, peers: { 1: one.network.address }, ...KNOCKING });
    await until("it is dialled", () => four.told.includes("reachable 1"));
    expect(four.told).toEqual(["reachable 1"]);
    expect(JSON.stringify([one.log, four.log])).not.toContain("wrong direction");
  },
);

test("a server that was removed long ago is told so when it knocks", async () => {
  let isTold = false;
  const one = await startServer({ self: 1, standing: { isRemoved: () => true } });
  const standing = { ...KNOCKING.standing, onRemoved: () => void (isTold = true) };
  await startServer({ self: 4, peers: { 1: one.network.address }, ...KNOCKING, standing });
  await until("it is told", () => isTold);
});

test("nobody knocks who is dialled, abstains, has closed or knows no servers, nor at a removed one", async () => {
  const [door, clock] = await Promise.all([startProxy(undefined), startProxy(undefined)]);
  const peers = { 1: door.address };
  const tuning = { knockMs: 50, connectTimeoutMs: 50 };
  const dialled = await startServer({ self: 2, peers: NOWHERE, ...KNOCKING });
  await connected(await startServer({ self: 1, peers: { 2: dialled.network.address } }), dialled);
  dialled.network.setPeers(peerList(peers));
  (await startServer({ self: 3, peers, ...KNOCKING })).network.abstain();
  await (await startServer({ self: 4, peers, ...KNOCKING })).network.close();
  await startServer({ self: 5, peers, tuning });
  const standing = { ...KNOCKING.standing, isRemoved: () => true };
  await startServer({ self: 6, peers, ...KNOCKING, standing });
  await startServer({ self: 7, peers: { 1: clock.address }, ...KNOCKING, tuning });
  await until("another one has knocked again and again", () => clock.accepted() >= 3);
  for (const proxy of [door, clock]) proxy.close();
  expect(door.accepted()).toBe(0);
});

test("a stream that begins with a batch is refused and delivers nothing", async () => {
  const two = await startServer({ self: 2, peers: NOWHERE });
  const stream = rawStream(two);
  stream.write({ batch: { envelopes: [rawHeartbeat(1)] } });
  await until("it is refused", () => stream.error() !== undefined);
  expect(stream.error()?.code).toBe(status.INVALID_ARGUMENT);
  expect(two.received).toEqual([]);
});

test("a dialing server of another cluster says why it is refused, once", async () => {
  const two = await startServer({ self: 2, peers: NOWHERE });
  const tuning = { backoffMsMin: 5, backoffMsMax: 5 };
  const peers = { 2: two.network.address };
  const one = await startServer({ self: 1, clusterId: "cluster-b", peers, tuning });
  await until("it is told", () => one.told.length > 0);
  await until("it was refused again", () => two.log.length > 0 && one.log.length > 1);
  expect(one.told).toEqual(["unreachable 2"]);
  const [refused] = one.log.filter(({ event }) => event === "refusedByPeer");
  expect(refused?.fields["details"]).toMatch(/cluster mismatch/);
});

test("a new Hello replaces the old stream, whose late data are dropped", async () => {
  const two = await startServer({ self: 2, peers: NOWHERE });
  const old = rawStream(two);
  old.write({ hello: HELLO });
  await until("the Hello is answered", () => old.frames.length > 0);
  const young = rawStream(two);
  young.write({ hello: { ...HELLO, attempt: 2 } });
  await until("the Hello is answered", () => young.frames.length > 0);
  old.write({ batch: { envelopes: [rawHeartbeat(1)] } });
  young.write({ batch: { envelopes: [rawHeartbeat(2)] } });
  await until("the new stream's message arrives", () => two.received.length > 0);
  await until("the old stream is cut", () => old.error() !== undefined);
  expect(two.received.map((r) => r.envelope)).toEqual([heartbeat(2)]);
  expect(two.told).toEqual(["reachable 1", "unreachable 1", "reachable 1"]);
});

test("an older stream of the same process does not replace a newer one", async () => {
  const two = await startServer({ self: 2, peers: NOWHERE });
  const young = rawStream(two);
  young.write({ hello: { ...HELLO, attempt: 2 } });
  await until("the Hello is answered", () => young.frames.length > 0);
  const late = rawStream(two);
  late.write({ hello: HELLO });
  await until("it is refused", () => late.error() !== undefined);
  expect(late.error()?.details).toMatch(/late/);
  const restarted = rawStream(two);
  restarted.write({ hello: { ...HELLO, bootNonce: "another process" } });
  await until("the Hello is answered", () => restarted.frames.length > 0);
});

test("a malformed message is dropped and counted, its neighbours are delivered", async () => {
  const two = await startServer({ self: 2, peers: NOWHERE });
  const stream = rawStream(two);
  stream.write({ hello: HELLO });
  const bad = { ...rawHeartbeat(2), toReplica: 0 };
  const envelopes = [rawHeartbeat(1), bad, rawHeartbeat(3)];
  stream.write({ batch: { envelopes } });
  await until("the others arrive", () => two.received.length === 2);
  expect(two.network.stats()[0]?.messagesInvalid).toBe(1);
  const [line] = two.log.filter(({ event }) => event === "peerMessageInvalid");
  expect(line?.fields["problem"]).toBe("to_replica: is 0, must be at least 1");
});

test("what is sent while there is no stream is dropped, not kept for later", async () => {
  const one = await startServer({ self: 1, peers: { 2: "127.0.0.1:1" } });
  one.network.transport.send(id.server(2), heartbeat(1));
  one.network.transport.send(id.server(5), heartbeat(1));
  expect(one.network.stats()[0]).toMatchObject({ droppedUnreachable: 1, messagesQueued: 0 });
});

test("a peer whose address changes is dialled there", async () => {
  const one = await startServer({ self: 1, peers: { 2: "127.0.0.1:1" } });
  await until("it is unreachable", () => one.told.length === 1);
  const two = await startServer({ self: 2, peers: NOWHERE });
  one.network.setPeers(peerList({ 2: two.network.address }));
  await connected(one, two);
  one.network.setPeers([]);
  await until("the break is seen", () => two.told.at(-1) === "unreachable 1");
  expect(one.network.stats()).toEqual([]);
});

test.each([
  ["moves", { 3: "127.0.0.1:1" }],
  ["is new", {}],
])("a server that abstains dials nobody any more, though a peer %s (law 30)", async (_, known) => {
  const two = await startServer({ self: 2, peers: known });
  const three = await startServer({ self: 3, peers: { ...NOWHERE, 2: "127.0.0.1:1" } });
  const peers = { 3: three.network.address };
  two.network.abstain();
  two.network.setPeers(peerList(peers));
  await startServer({ self: 1, peers });
  await until("another one that dials is there", () => three.told.includes("reachable 1"));
  expect(three.told).toEqual(["reachable 1"]);
});

test("frames of every size arrive whole, up to the largest entry", async () => {
  const { one, two } = await startPair();
  const sizes = [0, 1, 65_535, 65_536, 262_144, 524_288];
  const sent = sizes.map((bytes, i) => append(i, [bytes]));
  for (const message of sent) one.network.transport.send(id.server(2), message);
  await until("all arrive", () => two.received.length === sizes.length);
  // Compared as hashes: an element by element comparison of a megabyte takes seconds.
  expect(two.received.map((r) => payloadHashes(r.envelope))).toEqual(sent.map(payloadHashes));
});

function payloadHashes({ message }: Envelope): string[] {
  if (message.kind !== "appendEntries") return [];
  return message.entries.map(({ payload }) => `${payload.length} ${crc32c(payload)}`);
}

test("groups share the stream, and their ids arrive unchanged", async () => {
  const { one, two } = await startPair();
  const message = heartbeat(1).message;
  for (let group = 0; group < 50; group++) {
    one.network.transport.send(id.server(2), envelope(message, group));
  }
  await until("all arrive", () => two.received.length === 50);
  expect(two.received.map((r) => r.envelope.group)).toEqual(
    Array.from({ length: 50 }, (_, i) => i),
  );
  expect(two.network.stats()[0]?.streams).toBe(1);
});

test("closing twice is closing once, and nothing is delivered afterwards", async () => {
  const { one, two } = await startPair();
  const closed = two.network.close();
  one.network.transport.send(id.server(2), heartbeat(1));
  two.network.transport.send(id.server(1), heartbeat(1));
  await Promise.all([closed, two.network.close()]);
  expect([one.received, two.received]).toEqual([[], []]);
});
