// `cadastre data` as a real process, against servers with TLS and two shards, and nodes on LevelDB.
import { readdirSync } from "node:fs";
import path from "node:path";
import { Client, status } from "@grpc/grpc-js";
import { expect, onTestFinished, test } from "vitest";
import { openChannel } from "../../../src/common/channel/channel.ts";
import { type Claim, connect, type StorageNode } from "../../../src/index.ts";
import { openLevelStore } from "../../../src/library/level/index.ts";
import { dialOwners } from "../../../src/library/replication/grpc/dial-owners.ts";
import {
  expectedNode,
  loadService,
  openTransfer,
} from "../../../src/library/replication/grpc/transfer.ts";
import { channelCredentials } from "../../../src/common/tls/dial.ts";
import { TlsFiles, type TlsOptions } from "../../../src/common/tls/tls-files.ts";
import { there } from "../../kit/there.ts";
import { Pki } from "../../common/tls/pki.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { WAIT_MS } from "../../kit/processes/waiting.ts";

const FRAME = { payload: Buffer.from("hello"), crc32c: 7, hasNoRoom: false };

test("only an admin exports and imports, with a certificate or a token", async () => {
  const pki = await Pki.create();
  const peers = await Promise.all([1, 2, 3].map((id) => pki.issue(`peer/${id}`)));
  const auth = { keySet: pki.keySet };
  const cluster = await RealCluster.prepare(3, ({ id }) => ({ tls: peers[id - 1], auth }));
  onTestFinished(() => pki.remove());
  await cluster.startServers();
  const [admin, verbs] = [await pki.issue("admin/ann"), cluster.verbs];
  const asAdmin = flagsOf(admin);
  const withToken = async (role: string): Promise<string[]> =>
    flagsOf({ ca: pki.ca, tokenFile: pki.write(await pki.token({ cadastre_role: role })) });
  const create = "--data local --placement auto --kind range";
  await verbs.must(`keyspace create kv ${create} --split-at m --replicas 1`, ...asAdmin);
  await verbs.must(
    `keyspace create copy ${create} --split-at c,t --replicas 2 --min-in-sync 1`,
    ...asAdmin,
  );
  await verbs.must("shard split --keyspace kv --at m --wait --yes", ...asAdmin);

  const nodes = new Map<string, (claim: Claim, value?: Buffer) => ReturnType<StorageNode["run"]>>();
  for (const id of ["a", "b"]) {
    const cadastre = connect(cluster.endpoints, { tls: await pki.issue(`node/${id}`) });
    const dataDir = path.join(cluster.dir, id);
    const store = await openLevelStore(`${dataDir}-values`);
    const node = await cadastre.join({
      keyspaces: "all",
      id,
      address: "127.0.0.1:1",
      dataDir,
      mover: store,
    });
    onTestFinished(async () => {
      await node.abandon();
      await Promise.all([cadastre.close(), store.close()]);
    });
    nodes.set(id, (claim, value) =>
      node.run(claim, (context) => (value ? store.put(context, value) : store.get(context))),
    );
  }
  const client = connect(cluster.endpoints, { tls: admin, timeoutMs: WAIT_MS });
  onTestFinished(() => client.close());
  const [kv, copy] = [await client.routes("kv"), await client.routes("copy")];
  const call = async (routes: typeof kv, key: string, value?: Buffer): Promise<unknown> => {
    const send = ({ claim, nodeId }: { claim: Claim; nodeId: string }) =>
      there(nodes.get(nodeId))(claim, value);
    return (await routes.withOwner(key, send, { deadlineMs: WAIT_MS })).value;
  };
  const values = { apple: Buffer.alloc(8 * 2 ** 20 - 200, 1), pear: Buffer.of(2), z: Buffer.of() };
  for (const [key, value] of Object.entries(values)) await call(kv, key, value);

  const [first, second] = [path.join(cluster.dir, "first"), path.join(cluster.dir, "second")];
  const json = async (line: string, ...more: string[]): Promise<unknown> =>
    JSON.parse(await verbs.must(line, ...more, "-o", "json"));
  expect(await json("data export kv --to", first, ...asAdmin)).toMatchObject({ keys: 3, files: 2 });
  const others = [await pki.issue("reader/r"), await pki.issue("node/a")].map(flagsOf);
  for (const flags of [...others, await withToken("operator")]) {
    const runs = await Promise.all([
      verbs.run("data export kv --to", second, ...flags),
      verbs.run("data import copy --from", first, ...flags),
    ]);
    const denied = { exit: 6, stderr: expect.stringContaining("needs the role admin") as string };
    expect(runs).toMatchObject([denied, denied]);
  }
  expect(readdirSync(second)).toEqual([]);

  const imported = await json("data import copy --from", first, ...(await withToken("admin")));
  expect(imported).toMatchObject({ keyspace: "copy", keys: 3, foundKeys: 0, missingCopies: 0 });
  for (const [key, value] of Object.entries(values)) {
    expect(value.equals((await call(copy, key)) as Buffer)).toBe(true);
  }
  expect(await verbs.run("data import copy --from", first, ...asAdmin)).toMatchObject({
    exit: 4,
    stderr: expect.stringContaining("keyspace copy is not empty") as string,
  });
  expect(cluster.output.join("")).toMatch(/audit .*admin\/ann.*IssueDataPass/);
}, 300_000);

test("a caller without a certificate is served only with a pass, and never as a node", async () => {
  const pki = await Pki.create();
  onTestFinished(() => pki.remove());
  const callers: unknown[] = [];
  const node = await openTransfer(
    "127.0.0.1:0",
    async (frame, callerId) => (callers.push(callerId), frame),
    new TlsFiles(await pki.issue("node/a")),
    undefined,
    async (pass) => (pass === "good" ? undefined : Promise.reject(new Error("no such pass"))),
  );
  const [guest, peer] = [dialOwners(pki.ca), { nodeId: "a", address: node.address }];
  onTestFinished(async () => void (await Promise.all([node.close(), guest.close()])));
  expect(await guest.send({ ...peer, pass: "good" }, FRAME, WAIT_MS)).toEqual(FRAME);
  await expect(guest.send({ ...peer, pass: "bad" }, FRAME, WAIT_MS)).rejects.toThrow(
    "no such pass",
  );
  await expect(guest.send({ ...peer, nodeId: "b" }, FRAME, WAIT_MS)).rejects.toThrow("for node/a");

  const { address } = peer;
  const files = new TlsFiles({ ca: pki.ca });
  const credentials = channelCredentials({ files, address, expected: expectedNode("a") });
  const channel = openChannel(Client, { address, credentials, options: {} });
  onTestFinished(() => channel.cut());
  const { path: method, requestSerialize, responseDeserialize } = there(loadService()["Exchange"]);
  const error = await new Promise((resolve) =>
    channel.client.makeUnaryRequest(method, requestSerialize, responseDeserialize, FRAME, resolve),
  );
  expect(error).toMatchObject({ code: status.UNIMPLEMENTED });
  expect(callers).toEqual([""]);
});

function flagsOf({ ca, cert, key, tokenFile }: TlsOptions): string[] {
  const flags = { "--tls-ca": ca, "--tls-cert": cert, "--tls-key": key, "--token-file": tokenFile };
  return Object.entries(flags).flatMap(([flag, file]) => (file === undefined ? [] : [flag, file]));
}
