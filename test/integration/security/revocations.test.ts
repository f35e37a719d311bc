// A line in the server's revocation file reaches the ports of routers, gateways, sidecars and
// movers, and the connections that are open there.
import { once } from "node:events";
import { renameSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import path from "node:path";
import { connect as connectTls, type TLSSocket } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { TlsFiles, type TlsOptions } from "../../../src/common/tls/tls-files.ts";
import { splitAddress } from "../../../src/directory/server/config/schema.ts";
import { connect } from "../../../src/index.ts";
import { MemoryStore } from "../../../src/testing/index.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import { start } from "../../kit/processes/child.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { httpsGet } from "../../kit/processes/https.ts";
import { freeAddress } from "../../kit/processes/ports.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { eventually, Service } from "../../cli/sidecar/support.ts";
import { Pki } from "../../common/tls/pki.ts";

const HEALTH = "/grpc.health.v1.Health/Check";

async function dial(address: string, tls: TlsOptions): Promise<TLSSocket> {
  const socket = connectTls({ ...splitAddress(address), ...new TlsFiles(tls).current.options });
  onTestFinished(() => void socket.destroy());
  await once(socket.on("error", () => {}).resume(), "secureConnect");
  return socket;
}

/** A connection that stays in use, so that no port closes it for being idle. */
async function keepAsking(url: string, tls: TlsOptions, header = ""): Promise<TLSSocket> {
  const { host, pathname } = new URL(`https://${url}`);
  const socket = await dial(host, tls);
  const request = `GET ${pathname} HTTP/1.1\r\nhost: ${host}\r\n${header}\r\n`;
  socket.write(request);
  const timer = setInterval(() => socket.write(request), 1_000);
  return socket.once("close", () => clearInterval(timer));
}

async function keepCalling(address: string, tls: TlsOptions): Promise<{ closed: boolean }> {
  const session = connectHttp2(`https://${address}`, new TlsFiles(tls).current.options);
  const headers = { ":method": "POST", ":path": HEALTH, "content-type": "application/grpc" };
  const call = () =>
    session
      .request(headers)
      .on("error", () => {})
      .end(Buffer.alloc(5))
      .resume();
  const state = { closed: false };
  onTestFinished(() => session.destroy());
  await once(call(), "response");
  const timer = setInterval(() => session.closed || session.destroyed || call(), 1_000);
  session
    .on("error", () => {})
    .once("close", () => {
      state.closed = true;
      clearInterval(timer);
    });
  return state;
}

test("a revocation reaches every port, and outlasts the server", async () => {
  const pki = await Pki.create();
  onTestFinished(() => pki.remove());
  const revoked = pki.write("node/early\n");
  const cluster = await RealCluster.prepare(1, {
    tls: await pki.issue("peer/1"),
    auth: { keySet: pki.keySet, revoked },
  });
  await cluster.startServer(1);
  const open = async (who: string) => {
    const opened = connect(cluster.endpoints, { tls: await pki.issue(who), timeoutMs: WAIT_MS });
    onTestFinished(() => opened.close());
    return opened;
  };
  const run = async (who: string, line: string, endpoints = cluster.endpoints.join()) => {
    const [listen, http, tls] = [await freeAddress(), await freeAddress(), await pki.issue(who)];
    const files = Object.entries(tls).map(([name, file]) => `--tls-${name}=${file}`);
    const ports = [`--endpoints=${endpoints}`, `--listen=${listen}`, `--http=${http}`];
    const running = start(BINARY, [...line.split(" "), ...ports, ...files], { cwd: cluster.dir });
    await running.says(line === "router" ? "relaying" : "listening");
    return { listen, http };
  };
  const admin = await open("admin/root");
  for (const name of ["t", "other"])
    await admin.ensureKeyspace(name, { partitions: 1, data: "none" });
  // A workload's certificate has no identity, so its connection lasts only if it carries a token.
  const [workload, metrics] = [
    await pki.issueForHost("t.test"),
    `${cluster.servers[0]?.http}/metrics`,
  ];
  const withToken = await keepAsking(
    metrics,
    workload,
    `authorization: Bearer ${await pki.token()}\r\n`,
  );
  const withoutToken = await keepAsking(metrics, workload);
  const front = "--keyspace=t --key-path=/t/:key --listen-tls=mutual";
  const upstream = (await Service.start()).address;
  const [sidecar, router] = await Promise.all([
    run("node/a", `sidecar a --memory=keep ${front} --upstream=${upstream}`),
    run("router/r", "router"),
  ]);
  const gateway = await run("reader/g", `gateway ${front}`, router.listen);
  const transferAddress = await freeAddress();
  const mover = await (
    await open("node/m")
  ).join({
    id: "m",
    address: "127.0.0.1:1",
    dataDir: path.join(cluster.dir, "m"),
    keyspaces: ["other"],
    mover: new MemoryStore(),
    transferAddress,
    leaveOnSignals: false,
    leaveTimeoutMs: 100,
  });
  const urls = [sidecar, gateway].flatMap(({ http, listen }) => [
    `${listen}/t/k`,
    `${http}/metrics`,
  ]);
  const isServed = async (tls: TlsOptions): Promise<boolean[]> => {
    const responses = [...urls, `${router.http}/metrics`].map((url) =>
      httpsGet(`https://${url}`, tls),
    );
    // A gRPC server sends its settings to a caller that it has admitted.
    const transfer = await dial(transferAddress, tls);
    await until(() => transfer.bytesRead > 0 || transfer.closed);
    return [...(await Promise.all(responses)).map(({ ok }) => ok), transfer.bytesRead > 0];
  };
  const [everywhere, nowhere] = [true, false].map((is) => Array<boolean>(6).fill(is));
  const issue = (name: string) => pki.issue(`node/${name}`);
  const [early, late, sound] = await Promise.all([issue("early"), issue("late"), issue("sound")]);
  expect(await isServed(early)).toEqual(nowhere);
  await eventually(async () => expect(await isServed(late)).toEqual(everywhere));

  const dialAll = (tls: TlsOptions) =>
    Promise.all([
      ...[...urls, `${router.http}/metrics`].map((url) => keepAsking(url, tls)),
      ...[router.listen, transferAddress].map((address) => keepCalling(address, tls)),
    ]);
  const [doomed, kept] = [await dialAll(late), await dialAll(sound)];
  renameSync(pki.write(`serial ${new TlsFiles(late).current.certificate?.serialNumber}`), revoked);
  await until(() => doomed.every(({ closed }) => closed));
  expect(kept.map(({ closed }) => closed)).not.toContain(true);

  await until(() => withoutToken.closed);
  expect(withToken.closed).toBe(false);

  await mover.leave();
  await cluster.kill(1);
  for (const url of urls) expect((await httpsGet(`https://${url}`, late)).status).toBe(403);
});
