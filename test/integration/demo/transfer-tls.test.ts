// The transfer port between storage nodes, with certificates from two authorities.
import { expect, onTestFinished, test } from "vitest";
import {
  initFolder,
  issueInto,
  LOOPBACK_HOSTS,
  pathsOf,
} from "../../../src/cli/verbs/certs/folder.ts";
import { openTransfer } from "../../../src/library/replication/grpc/transfer.ts";
import type { ServeTransfer, TransferEndpoint } from "../../../src/library/replication/ports.ts";
import type { Role } from "../../../src/common/tls/identity.ts";
import { TlsFiles } from "../../../src/common/tls/tls-files.ts";
import { dialOwners } from "../../../src/library/replication/grpc/dial-owners.ts";
import { Pki } from "../../common/tls/pki.ts";
import { atStage, PAIRS, type Stage } from "../../common/tls/stages.ts";
import { Publisher } from "../../common/tls/published.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { WAIT_MS } from "../../kit/processes/waiting.ts";

const FRAME = { payload: Buffer.from("hello"), crc32c: 7, hasNoRoom: false };

test("only nodes of the same cluster exchange frames, and each knows the other", async () => {
  const [ours, foreign] = [freshFolder(), freshFolder()];
  await Promise.all([initFolder(ours), initFolder(foreign)]);
  const filesOf = async (folder: string, name: string, role: Role = "node"): Promise<TlsFiles> => {
    const identity = { role, name, keyspaces: undefined };
    const { cert, key } = await issueInto(folder, { name, identity, hosts: LOOPBACK_HOSTS });
    return new TlsFiles({ ca: pathsOf(ours, "ca").cert, cert, key });
  };
  const callers: unknown[] = [];
  const open = async (files: TlsFiles | undefined): Promise<TransferEndpoint> => {
    const echo: ServeTransfer = async (frame, callerId) => {
      callers.push(callerId);
      return frame;
    };
    const endpoint = await openTransfer("127.0.0.1:0", echo, files);
    onTestFinished(() => endpoint.close());
    return endpoint;
  };
  const [a, b] = [await open(await filesOf(ours, "a")), await open(await filesOf(ours, "b"))];
  const toB = { nodeId: "b", address: b.address };
  expect(await a.send(toB, FRAME, 20_000)).toEqual(FRAME);
  await expect(a.send({ ...toB, nodeId: "c" }, FRAME, 20_000)).rejects.toThrow("for node/b");
  for (const files of [undefined, await filesOf(foreign, "a")]) {
    await expect((await open(files)).send(toB, FRAME, 20_000)).rejects.toThrow(b.address);
  }
  expect(callers).toEqual(["a"]);
  await expect(open(await filesOf(ours, "o", "operator"))).rejects.toThrow("the role node");
  // A mode has no effect without a certificate, so a node with only a token gets no plain port.
  await expect(
    open(new TlsFiles({ ca: pathsOf(ours, "ca").cert, mode: "accept" })),
  ).rejects.toThrow("the role node");
});

test("nothing is sent to a revoked node, on an open connection or on a new one", async () => {
  const [pki, servers] = [await Pki.create(), new Publisher()];
  onTestFinished(() => pki.remove());
  let count = 0;
  const serve: ServeTransfer = async () => ({ ...FRAME, crc32c: ++count });
  const open = async (id: string, feed?: Publisher["feed"]) => {
    const [at, files] = ["127.0.0.1:0", new TlsFiles(await pki.issue(`node/${id}`))];
    return openTransfer(at, serve, files, at, async () => ({}) as never, feed);
  };
  const [b, ...senders] = [
    await open("b"),
    await open("a", servers.feed),
    dialOwners(pki.ca, servers.feed),
  ];
  for (const endpoint of [b, ...senders]) onTestFinished(() => endpoint.close());
  const toB = { nodeId: "b", address: b.address };
  for (const sender of senders) await sender.send(toB, FRAME, 20_000);
  await servers.publish("node/b");
  for (const sender of senders) {
    await expect
      .poll(() => sender.send(toB, FRAME, 20_000).catch(String), { timeout: WAIT_MS })
      .toContain("was revoked");
  }
  expect(count).toBe(2);
});

test("a sender that is closed while it waits for the revocation list sends nothing", async () => {
  const [pki, at] = [await Pki.create(), "127.0.0.1:0"];
  onTestFinished(() => pki.remove());
  const files = new TlsFiles(await pki.issue("node/b"));
  const echo: ServeTransfer = async () => FRAME;
  const b = await openTransfer(at, echo, files, at, async () => ({}) as never);
  onTestFinished(() => b.close());
  const sender = dialOwners(pki.ca, new Publisher().feed);
  const sent = sender.send({ nodeId: "b", address: b.address }, FRAME, 20_000);
  await sender.close();
  await expect(sent).rejects.toThrow("closed");
});

test.each(PAIRS)("a node at %s sends to one at %s: %s", async (from, to, outcome) => {
  const pki = await Pki.create();
  onTestFinished(() => pki.remove());
  const tellKind: ServeTransfer = async (_, callerId) => ({
    ...FRAME,
    payload: Buffer.from(callerId === undefined ? "plain" : `tls from ${callerId}`),
  });
  const open = async (id: string, stage: Stage): Promise<TransferEndpoint> => {
    const tls = atStage(stage, await pki.issue(`node/${id}`));
    const endpoint = await openTransfer("127.0.0.1:0", tellKind, tls && new TlsFiles(tls));
    onTestFinished(() => endpoint.close());
    return endpoint;
  };
  const [a, b] = [await open("a", from), await open("b", to)];
  const large = { ...FRAME, payload: Buffer.alloc(2 ** 20) };
  const sent = a.send({ nodeId: "b", address: b.address }, large, WAIT_MS);
  const said = await sent.then(({ payload }) => Buffer.from(payload).toString(), String);
  expect(said).toMatch(outcome === "tls" ? "tls from a" : outcome);
  expect(b.plain?.open).toBe(to === "off" ? undefined : Number(outcome === "plain"));
});
