// The peer port with TLS: only the certificate of server N can act as server N, as the caller of
// each peer RPC and as the one that is called.
import { afterAll, afterEach, expect, test } from "vitest";
import { GrpcForwarder } from "../../../src/directory/net/forward/forwarder.ts";
import { LogLimit } from "../../../src/directory/net/log-limit.ts";
import { PEER_SERVICE } from "../../../src/directory/net/peer-channel.ts";
import type { NetworkContext } from "../../../src/directory/net/stream/peer-link.ts";
import { DEFAULT_TUNING } from "../../../src/directory/net/tuning.ts";
import type { SnapshotRequest } from "../../../src/directory/replica/ports.ts";
import { Revocations } from "../../../src/common/tls/revocations.ts";
import { TlsFiles, type TlsOptions } from "../../../src/common/tls/tls-files.ts";
import { Trust } from "../../../src/common/tls/trust.ts";
import {
  closeAll,
  CLUSTER,
  connected,
  id,
  NOT_LEADER,
  realClock,
  realTimers,
  recordingLogger,
  startServer,
  until,
} from "../../integration/net/support.ts";
import { Pki } from "../../common/tls/pki.ts";
import { atStage, PAIRS } from "../../common/tls/stages.ts";

const [pki, foreign] = [await Pki.create(), await Pki.create()];
const SNAPSHOT = {
  name: { group: 1, position: { index: 1, term: 1 } },
  offset: 0,
} as SnapshotRequest;
const CALL = { group: id.group(1), timeoutMs: 5_000 };

afterEach(closeAll);
afterAll(() => [pki, foreign].forEach((one) => one.remove()));

function trustOf(files: TlsOptions | undefined): Trust | undefined {
  const rest = { revocations: new Revocations(), wallMs: () => Date.now(), onClosed: () => {} };
  return files && new Trust({ files: new TlsFiles(files), ...rest });
}

/** Server 1 dials server 2. `heard` is what server 2 has acted on. */
async function startTwo(first: TlsOptions | undefined, second: TlsOptions | undefined) {
  const heard: string[] = [];
  const trust = trustOf(second);
  const two = await startServer({
    self: 2,
    peers: { 1: "127.0.0.1:1" },
    trust,
    onForward: (_from, { command }) =>
      Promise.resolve(NOT_LEADER).finally(() => heard.push(Buffer.from(command).toString())),
    snapshots: {
      openFile: () => Promise.resolve(undefined).finally(() => heard.push("FetchSnapshot")),
    },
  });
  const one = await startServer({
    self: 1,
    peers: { 2: two.network.address },
    trust: trustOf(first),
  });
  await until("the dial has ended", () => one.told.length > 0);
  if (one.told.includes("reachable 2")) heard.push("Exchange");
  for (const method of ["Forward", "ForwardMany"]) {
    const logLimit = new LogLimit(recordingLogger(), realClock);
    const context = {
      self: id.server(1),
      clusterId: CLUSTER,
      trust: trustOf(first),
      tuning: DEFAULT_TUNING,
      logLimit,
      clock: realClock,
      timers: realTimers,
    };
    const forwarder = new GrpcForwarder(
      context as NetworkContext,
      () => two.network.address,
      () => method === "ForwardMany",
    );
    await forwarder.forward(id.server(2), { ...CALL, command: Buffer.from(method) });
    forwarder.close();
  }
  const chunks = one.network.snapshotSource.fetch(
    id.server(2),
    SNAPSHOT,
    new AbortController().signal,
  );
  await chunks[Symbol.asyncIterator]()
    .next()
    .catch(() => {});
  return { one, two, heard, trust };
}

test("servers with their own certificates use every peer RPC", async () => {
  const { one, two, heard } = await startTwo(await pki.issue("peer/1"), await pki.issue("peer/2"));
  await connected(one, two);
  expect(heard).toEqual(Object.keys(PEER_SERVICE));
});

test.each([
  ["another server's certificate", await pki.issue("peer/3"), "is for peer/3, not for server 1"],
  ["an admin's certificate", await pki.issue("admin/1"), "is for admin/1"],
  ["a storage node's certificate", await pki.issue("node/1"), "is for node/1"],
  ["an expired certificate", await pki.issue("peer/1", { forMs: -5_000 }), "has expired"],
  ["a foreign certificate", await pki.issue("peer/1", { by: foreign }), "is not trusted"],
  ["a certificate for servers", await pki.issueWithUsage("peer/1", "serverAuth"), "clientAuth"],
  [
    "a peer's token",
    { ca: pki.ca, tokenFile: pki.write(await pki.token({ cadastre_role: "peer", sub: "1" })) },
    "no credential",
  ],
  ["no TLS", undefined, "requires TLS"],
])("a caller with %s is refused by every peer RPC", async (_name, files, why) => {
  const { two, heard } = await startTwo(files, await pki.issue("peer/2"));
  expect([...heard, ...two.told]).toEqual([]);
  const refusals = two.log.filter((line) => JSON.stringify(line).includes(why));
  expect(refusals.map(({ event }) => event)).toEqual([
    "peerRefused",
    "forwardRefused",
    "snapshotRefused",
  ]);
});

test.each([
  ["another server's certificate", await pki.issue("peer/3"), "is for peer/3, not for server 2"],
  ["a router's certificate", await pki.issue("router/2"), "is for router/2"],
  ["another host's certificate", await pki.issue("peer/2", { hosts: ["elsewhere"] }), "altnames"],
  ["an expired certificate", await pki.issue("peer/2", { forMs: -5_000 }), "expired"],
  ["a foreign certificate", await pki.issue("peer/2", { by: foreign }), "TLS handshake failed"],
  ["a certificate for clients", await pki.issueWithUsage("peer/2", "clientAuth"), "serverAuth"],
  ["no TLS", undefined, "does not use TLS"],
])("nothing is sent to a port with %s", async (_name, files, why) => {
  const { one, two, heard } = await startTwo(await pki.issue("peer/1"), files);
  expect([...heard, ...two.told]).toEqual([]);
  expect(JSON.stringify(one.log)).toContain(why);
});

test.each(PAIRS)("a server at %s calls one at %s: %s", async (from, to, outcome) => {
  const [first, second] = [await pki.issue("peer/1"), await pki.issue("peer/2")];
  const { one, heard, trust } = await startTwo(atStage(from, first), atStage(to, second));
  const isServed = typeof outcome === "string";
  expect(heard).toEqual(isServed ? Object.keys(PEER_SERVICE) : []);
  expect(JSON.stringify(one.log)).toMatch(isServed ? "peerReachable" : outcome);
  expect(Boolean(trust?.plain.get("peer")?.total)).toBe(outcome === "plain" && to !== "off");
});

test.each([
  ["caller", "peer/3", "peer/2"],
  ["port", "peer/1", "peer/3"],
])("a wrong certificate of the %s is not avoided by a plain call", async (_, first, second) => {
  const { heard, trust } = await startTwo(
    atStage("prefer", await pki.issue(first)),
    atStage("accept", await pki.issue(second)),
  );
  expect([heard, trust?.plain.get("peer")?.total]).toEqual([[], 0]);
});
