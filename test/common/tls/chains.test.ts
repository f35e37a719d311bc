// Certificate chains as companies have them: where trust ends, how long a chain is valid, and which
// replacements a process takes. The handshakes are real, and later times are passed in.
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { connect } from "node:tls";
import { afterAll, expect, onTestFinished, test } from "vitest";
import { connect as connectLibrary } from "../../../src/index.ts";
import { Security } from "../../../src/directory/server/transport/auth/security.ts";
import type { Presented } from "../../../src/common/tls/presented.ts";
import { Revocations } from "../../../src/common/tls/revocations.ts";
import { TlsFiles, tlsFilesOf, type TlsOptions } from "../../../src/common/tls/tls-files.ts";
import { Trust } from "../../../src/common/tls/trust.ts";
import { type CertificateOptions, pemOf, Pki } from "./pki.ts";

const MINUTE_MS = 60_000;
const root = await Pki.create();
const under = (by: Pki, options: CertificateOptions = {}) => Pki.create({ by, ...options });
const [ours, sibling] = [await under(root), await under(root)];
const brief = await under(ours, { forMs: 20 * MINUTE_MS });
const belowBrief = await under(brief);
const expired = await under(ours, { forMs: -MINUTE_MS });
const early = await under(ours, { inMs: 20 * MINUTE_MS });
const briefEndMs = Date.parse(new X509Certificate(brief.authority.cert).validTo);

afterAll(() => {
  for (const one of [root, ours, sibling, brief, belowBrief, expired, early]) one.remove();
});

async function handshake(trusted: readonly Pki[], client: TlsOptions) {
  const clock = { nowMs: Date.now() };
  const files = new TlsFiles({
    ...(await ours.issue("peer/1")),
    ca: ours.write(pemOf(...trusted)),
  });
  const revocations = new Revocations();
  const trust = new Trust({ files, revocations, wallMs: () => clock.nowMs, onClosed: () => {} });
  const listener = createServer().listen(0, "127.0.0.1");
  await once(listener, "listening");
  const { port } = listener.address() as AddressInfo;
  const secureContext = new TlsFiles({ ...client, ca: ours.ca }).current.context;
  const dialled = connect({ host: "127.0.0.1", port, secureContext });
  onTestFinished(() => void listener.close());
  onTestFinished(() => void dialled.destroy());
  const accepted = new Promise<{ socket: Socket; presented: Presented }>((resolve) => {
    listener.on("connection", (raw) =>
      trust.acceptor("h2")(raw, (socket, presented) => resolve({ socket, presented })),
    );
  });
  await once(dialled, "secureConnect");
  dialled.on("error", () => {});
  return { ...(await accepted), trust, clock };
}

test.each([
  ["its own, alone", [ours], ours, [], "admin"],
  ["its own, with the whole chain", [ours], ours, [ours, root], "admin"],
  ["its own, with an unrelated expired CA", [ours, expired], ours, [expired], "admin"],
  ["one two levels down, out of order", [ours], belowBrief, [brief, belowBrief], "admin"],
  ["a sibling's", [ours], sibling, [sibling, root], "not trusted"],
  ["a sibling's that appends ours", [ours], sibling, [sibling, ours, root], "not trusted"],
  ["the root's", [ours], root, [root], "not trusted"],
  ["one with an expired issuer", [ours], expired, [expired], "has expired"],
  ["its own, once it has expired itself", [expired], expired, [], "has expired"],
  ["one whose issuer starts later", [ours], early, [early], "not valid yet"],
])("an intermediate CA judges a certificate: %s", async (_name, trusted, by, issuers, verdict) => {
  const { presented } = await handshake(trusted, await by.issue("admin/a", { issuers }));
  expect("cause" in presented ? presented.message : presented.identity.role).toContain(verdict);
});

test.each([
  ["an intermediate", ours],
  ["the authority", brief],
])("a connection is closed when %s of its chain expires", async (_name, trusted) => {
  const client = await belowBrief.issue("admin/a", { issuers: [belowBrief, brief] });
  const { socket, trust, clock } = await handshake([trusted], client);
  const closed = [briefEndMs - 1, briefEndMs + 1].map((nowMs) => {
    clock.nowMs = nowMs;
    trust.refresh();
    return socket.destroyed;
  });
  expect(closed).toEqual([false, true]);
});

test.each([
  ["has expired", { forMs: -MINUTE_MS }, "expired at"],
  ["has an expired issuer", { by: expired, issuers: [expired] }, "expired at"],
  ["starts later", { inMs: 20 * MINUTE_MS }, "not valid before"],
  ["has an issuer that starts later", { by: early, issuers: [early] }, "not valid before"],
])("a valid certificate stays while its replacement %s", async (_name, options, why) => {
  const paths = { ...(await ours.issue("peer/1")), ca: ours.write(pemOf(ours, sibling)) };
  const files = new TlsFiles(paths);
  const before = String(files.current.certificate);
  await ours.issue("peer/1", { ...options, over: paths });
  ours.write(pemOf(ours), paths.ca);
  await expect(files.reload()).rejects.toThrow(why);
  expect([String(files.current.certificate), files.current.authorities.length]).toEqual([
    before,
    1,
  ]);

  await files.reload(() => Date.now() + 21 * MINUTE_MS).catch(() => {});
  expect(String(files.current.certificate) === before).toBe(why === "expired at");
});

test("a valid CA file stays while its replacement holds no valid authority", async () => {
  const ca = ours.write(pemOf(ours));
  const files = new TlsFiles({ ca });
  ours.write(pemOf(early), ca);
  await expect(files.reload()).rejects.toThrow(`${ca} is not valid before`);
  expect(await files.reload(() => Date.now() + 21 * MINUTE_MS)).toBe(true);
});

test.each([
  ["only its issuer", [brief], []],
  ["its issuer's parent", [ours], ["parentAuthorityTrusted"]],
  ["both", [brief, ours], ["parentAuthorityTrusted"]],
])("a server that trusts %s reports when its chain expires", async (_name, trusted, warnings) => {
  const own = await brief.issue("peer/1", { issuers: [brief, expired] });
  const settings = { tls: { ...own, ca: ours.write(pemOf(...trusted)) }, auth: {} };
  const warned: string[] = [];
  const logger = { info: () => {}, warn: (event: string) => warned.push(event) };
  const security = await Security.open(settings as never, { role: "peer" }, logger as never);
  security.close();
  expect([security.metrics().expirySeconds.own, warned]).toEqual([briefEndMs / 1_000, warnings]);
});

test.each([
  ["is a sibling's", { by: sibling, issuers: [sibling, root] }],
  ["lacks its issuer", { by: brief }],
])("a server's certificate stays while its replacement %s", async (_name, options) => {
  const paths = { ...(await ours.issue("peer/1")), ca: ours.write(pemOf(ours)) };
  const files = new TlsFiles(paths);
  const before = files.current;
  await ours.issue("peer/1", { ...options, over: paths });
  await expect(files.reload()).rejects.toThrow("leads to no CA");
  expect(files.current).toBe(before);
  ours.write(pemOf(ours, options.by), paths.ca);
  expect(await files.reload()).toBe(true);
});

test("the library logs a replacement that it cannot take, once", async () => {
  const tls = await ours.issue("node/a");
  const lines: string[] = [];
  const write = (fields: object) => lines.push(JSON.stringify(fields));
  const logger = { debug: write, info: write, warn: write, error: write };
  const cadastre = connectLibrary("127.0.0.1:1", { tls, logger });
  onTestFinished(() => cadastre.close());
  await ours.issue("node/a", { forMs: -MINUTE_MS, over: tls });
  await tlsFilesOf(tls).refresh();
  await tlsFilesOf(tls).refresh();
  expect(lines).toEqual([expect.stringContaining("expired at")]);
});
