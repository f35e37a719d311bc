// Certificates near their end and past it. The handshakes are real, and the test sets the clock.
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { connect } from "node:tls";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { begunBy, finalPeriodsOf } from "../../../src/common/tls/chain.ts";
import { Revocations } from "../../../src/common/tls/revocations.ts";
import { ownPath, TlsFiles, type TlsOptions } from "../../../src/common/tls/tls-files.ts";
import { Trust } from "../../../src/common/tls/trust.ts";
import { there } from "../../kit/there.ts";
import { Pki } from "./pki.ts";

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

const pki = await Pki.create({ forMs: 3_650 * DAY_MS });
const briefPki = await Pki.create({ inMs: 0, forMs: 10 * HOUR_MS });

afterAll(() => {
  for (const one of [pki, briefPki]) one.remove();
});

function periodsOf(files: TlsOptions) {
  return finalPeriodsOf(ownPath(new TlsFiles(files).current, Date.now()));
}

test.each([
  [365 * DAY_MS, 14 * DAY_MS],
  [90 * DAY_MS, 9 * DAY_MS],
  [HOUR_MS, 360_000],
])("a certificate for %i ms is near its end for the last %i", async (forMs, lastMs) => {
  const periods = periodsOf(await pki.issue("peer/1", { inMs: 0, forMs }));
  const { expiryMs } = there(periods[0]);
  // A certificate's dates are whole seconds, so its lifetime may be a second longer.
  expect(begunBy(periods, expiryMs - lastMs - 101)).toBeUndefined();
  expect(begunBy(periods, expiryMs - lastMs)).toMatchObject({ expiryMs, isIssuer: false });
});

test("a CA that ends first counts by its own lifetime", async () => {
  const periods = periodsOf(await briefPki.issue("peer/1", { forMs: 365 * DAY_MS }));
  expect(begunBy(periods, Date.now() + 8.9 * HOUR_MS)).toBeUndefined();
  expect(begunBy(periods, Date.now() + 9.1 * HOUR_MS)).toMatchObject({ isIssuer: true });
});

async function server() {
  const clock = { nowMs: Date.now() };
  const files = new TlsFiles(await pki.issue("peer/1"));
  const revocations = new Revocations();
  const trust = new Trust({ files, revocations, wallMs: () => clock.nowMs, onClosed: () => {} });
  const accept = trust.acceptor("h2", "grpc");
  const listener = createServer().listen(0, "127.0.0.1");
  await once(listener, "listening");
  onTestFinished(() => void listener.close());
  const { port } = listener.address() as AddressInfo;
  /** Resolves with the server's end of the connection. */
  const dial = (client: TlsOptions): Promise<Socket> => {
    const secureContext = new TlsFiles(client).current.context;
    const dialled = connect({ host: "127.0.0.1", port, secureContext }).on("error", () => {});
    onTestFinished(() => void dialled.destroy());
    return new Promise((resolve) => listener.once("connection", (raw) => accept(raw, resolve)));
  };
  const recheckAt = (nowMs: number): void => {
    clock.nowMs = nowMs;
    trust.recheckNodes();
  };
  return { dial, recheckAt, trust };
}

const YEAR = { forMs: 365 * DAY_MS };

test("a node is listed only if it presents its certificate again near the end", async () => {
  const { dial, recheckAt, trust } = await server();
  const files = await pki.issue("node/a", YEAR);
  const { startMs } = there(periodsOf(files)[0]);
  const first = await dial(files);
  const reader = await dial(await pki.issue("reader/r", YEAR));
  recheckAt(startMs - 1);
  expect(first.destroyed).toBe(false);
  recheckAt(startMs);
  expect(first.destroyed).toBe(true);
  expect(trust.nodeCertificates().size).toBe(0);

  const second = await dial(files);
  expect([...trust.nodeCertificates()]).toEqual([
    ["a", { remainingMs: 14 * DAY_MS, isIssuer: false }],
  ]);
  recheckAt(startMs + HOUR_MS - 1);
  expect(second.destroyed).toBe(false);
  await dial(await pki.issue("node/a", { forMs: 700 * DAY_MS }));
  expect(trust.nodeCertificates().size).toBe(0);
  recheckAt(startMs + HOUR_MS);
  expect([second.destroyed, reader.destroyed]).toEqual([true, false]);
});

test("a fleet whose certificates end together is asked 20 connections at a time", async () => {
  const { dial, recheckAt } = await server();
  const files = await pki.issue("node/a", YEAR);
  const sockets: Socket[] = [];
  while (sockets.length < 25) sockets.push(await dial(files));
  const closedCounts = [1, 2].map(() => {
    recheckAt(Date.now() + 360 * DAY_MS);
    return sockets.filter(({ destroyed }) => destroyed).length;
  });
  expect(closedCounts).toEqual([20, 25]);
});

test("a process reports each of its certificates once, from the time of its expiry", async () => {
  const paths = await pki.issue("node/a");
  const files = new TlsFiles(paths);
  const said: string[] = [];
  files.onExpired = (problem) => said.push(problem);
  const refreshAt = async (nowMs: number): Promise<number> => {
    await files.refresh(() => nowMs);
    return said.length;
  };
  const { expiryMs } = there(periodsOf(paths)[0]);
  expect(await refreshAt(expiryMs - 1)).toBe(0);
  expect(await refreshAt(expiryMs)).toBe(1);
  expect(await refreshAt(expiryMs + 1)).toBe(1);
  const when = new Date(expiryMs).toISOString();
  expect(said).toEqual([`this process's certificate ${paths.cert} expired at ${when}; renew it`]);
  await pki.issue("node/a", { over: paths, forMs: 3 * HOUR_MS });
  expect(await refreshAt(expiryMs + HOUR_MS)).toBe(1);
  expect(await refreshAt(expiryMs + 3 * HOUR_MS)).toBe(2);
});

test("it says so if it is an issuer that has expired", async () => {
  const files = new TlsFiles(await briefPki.issue("node/a", YEAR));
  const said: string[] = [];
  files.onExpired = (problem) => said.push(problem);
  await files.refresh(() => Date.now() + DAY_MS);
  expect(said).toEqual([expect.stringMatching(/^an issuer of this process's certificate /)]);
});
