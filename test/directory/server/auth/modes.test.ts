// The client and HTTP ports in each TLS mode, over real sockets. The services are stand-ins that
// answer with the caller's identity.
import { once } from "node:events";
import { get, type IncomingMessage } from "node:http";
import { readFileSync } from "node:fs";
import { get as getOverTls } from "node:https";
import { createConnection } from "node:net";
import { afterAll, describe, expect, onTestFinished, test, vi } from "vitest";
import { failed } from "../../../../src/common/base/result.ts";
import { HANDSHAKE_MS_MAX } from "../../../../src/common/tls/acceptor.ts";
import { TlsFiles, type TlsOptions } from "../../../../src/common/tls/tls-files.ts";
import { provenCaller } from "../../../../src/common/tls/identity.ts";
import type { ApiServices, CallContext } from "../../../../src/common/wire/api-services.ts";
import { byMethod } from "../../../../src/common/wire/methods.ts";
import { refusal } from "../../../../src/common/wire/refusal.ts";
import { serveSurface } from "../../../../src/directory/admin/server.ts";
import { loadSecurity } from "../../../../src/directory/server/config/load.ts";
import { splitAddress } from "../../../../src/directory/server/config/schema.ts";
import { HealthService } from "../../../../src/directory/server/features/cluster/health.ts";
import { Drain } from "../../../../src/directory/server/features/watch/news.ts";
import { httpGuard } from "../../../../src/directory/server/transport/auth/http-guard.ts";
import { Security } from "../../../../src/directory/server/transport/auth/security.ts";
import { startGrpcServer } from "../../../../src/directory/server/transport/grpc/grpc-server.ts";
import { GrpcChannel } from "../../../../src/library/client/grpc/grpc-channel.ts";
import { id, recordingLogger } from "../../../integration/net/support.ts";
import { httpsGet } from "../../../kit/processes/https.ts";
import { until, WAIT_MS } from "../../../kit/processes/waiting.ts";
import { there } from "../../../kit/there.ts";
import { Pki } from "../../../common/tls/pki.ts";
import { atStage, PAIRS, type Stage } from "../../../common/tls/stages.ts";

const [pki, foreign] = [await Pki.create(), await Pki.create()];
const [own, admin] = [await pki.issue("peer/1"), await pki.issue("admin/tls")];
const auth = { keySet: pki.keySet, audience: "cadastre", revoked: pki.write("admin/gone\n") };
const tokenFile = pki.write(await pki.token({ cadastre_role: "admin", sub: "token" }));
const SURFACE = {
  liveness: () => [],
  readiness: () => [],
  metricsText: () => "",
  statusJson: () => ({}),
};
const services = byMethod<ApiServices>(
  () => async (_: unknown, context: CallContext) =>
    failed(
      refusal("ALREADY_EXISTS", `served ${provenCaller(context.caller)?.identity.name ?? "plain"}`),
    ),
);

afterAll(() => [pki, foreign].forEach((one) => one.remove()));

async function serve(stage: Stage, files = own, connectionsMax = 100) {
  const [logger, tls] = [recordingLogger(), atStage(stage, files)];
  const listed = { grpc: "localhost:1", peer: "127.0.0.1:2" };
  const security = tls && (await Security.open({ tls, auth }, { role: "peer", listed }, logger));
  const drain = new Drain(new AbortController().signal);
  const grpc = await startGrpcServer({
    services,
    health: new HealthService({ services: [], isReady: () => true, drain }),
    listen: "127.0.0.1:0",
    limits: { connectionsMax },
    security,
    logger,
    onFatal: (error) => expect.fail(error.message),
  });
  const http = await serveSurface(SURFACE, {
    listen: { host: "127.0.0.1", port: 0 },
    setting: "",
    guard: security && httpGuard(security),
    onError: () => {},
  });
  onTestFinished(async () => {
    await Promise.all([grpc.close(0), http.close()]);
    security?.close();
  });
  const plain = () => security?.trust.plain.get("grpc");
  const log = () => JSON.stringify(logger.lines);
  return { grpc: grpc.address, http: http.address, security, plain, log };
}

/** Makes a call that only an admin may make. */
async function call(address: string, tls?: TlsOptions, wasServed = false): Promise<string> {
  const channel = new GrpcChannel(address, { tls }, () => wasServed);
  onTestFinished(() => channel.close());
  const request = { group: id.group(0), toServerId: undefined };
  const answer = await channel.services.cluster.transferLeader(request, { timeoutMs: WAIT_MS });
  return answer.ok ? "" : `${answer.error.reason}: ${answer.error.message}`;
}

async function plainStatus(address: string, headers: Record<string, string> = {}) {
  const request = get(`http://${address}/v1/status`, { headers, agent: false });
  const [response] = (await once(request, "response")) as [IncomingMessage];
  return response.resume().statusCode;
}

test.each(PAIRS)("a client at %s calls a server at %s: %s", async (from, to, outcome) => {
  const { grpc, plain } = await serve(to);
  const expected = typeof outcome === "string" ? `served ${outcome}` : outcome;
  expect(await call(grpc, atStage(from, admin))).toMatch(expected);
  expect(plain()?.total).toBe(to === "off" ? undefined : Number(outcome === "plain"));
});

describe.each(["accept", "prefer"] as const)("a server at %s", (mode) => {
  test("checks every credential, and a rejected caller does not fall back", async () => {
    const { grpc, http, plain } = await serve(mode);
    for (const [files, why] of [
      [await pki.issue("peer/2"), "needs the role"],
      [await pki.issue("admin/gone"), "revoked"],
      [await pki.issue("admin/a", { by: foreign }), "not trusted"],
      [await pki.issue("admin/a", { forMs: -5_000 }), "expired"],
      [{ ca: pki.ca }, "no credential"],
    ] as const) {
      expect(await call(grpc, { ...files, mode: "prefer" })).toContain(why);
      expect(await (await httpsGet(`https://${http}/v1/status`, files)).text()).toContain(why);
    }
    expect(await call(grpc, { ...admin, ca: foreign.ca, mode: "prefer" })).toContain("handshake");
    expect(plain()?.total).toBe(0);
  });

  test("checks the host name and the token of a plain HTTP request", async () => {
    const { http, log } = await serve(mode);
    const withToken = async (token: Promise<string>) =>
      plainStatus(http, { authorization: `Bearer ${await token}` });
    expect(await plainStatus(http)).toBe(200);
    expect(await plainStatus(http, { host: "other.test" })).toBe(403);
    expect(await plainStatus(http, { authorization: "Basic YTpi" })).toBe(200);
    expect(await withToken(foreign.token())).toBe(403);
    expect(await withToken(pki.token({ cadastre_role: "admin", sub: "gone" }))).toBe(403);
    expect(await withToken(pki.token({ cadastre_keyspaces: ["kv"] }))).toBe(403);
    expect(await withToken(pki.token())).toBe(200);
    expect(log()).toContain("tokenWithoutTls");
  });

  test("leaves the host name of a TLS request to the certificate", async () => {
    const { http } = await serve(mode);
    const [ca, cert, key] = [admin.ca, admin.cert, admin.key].map((file) =>
      readFileSync(file ?? ""),
    );
    const options = { ca, cert, key, servername: "localhost", headers: { host: "other.test" } };
    const request = getOverTls(`https://${http}/v1/status`, { ...options, agent: false });
    const [response] = (await once(request, "response")) as [IncomingMessage];
    expect(response.resume().statusCode).toBe(200);
  });

  test("counts and audits plain callers", async () => {
    const { grpc, http, log, security } = await serve(mode);
    await Promise.all([call(grpc), plainStatus(http)]);
    await until(() => security?.trust.plain.get("http")?.open === 0);
    const metrics = await (await httpsGet(`https://${http}/metrics`, admin)).text();
    expect(metrics.match(/(?<=^cadastre_plain_connections_).*/gm)).toEqual([
      'open{port="grpc"} 1',
      'open{port="http"} 0',
      'total{port="grpc"} 1',
      'total{port="http"} 1',
    ]);
    expect(log()).toContain('"identity":"anonymous","remote":"127.0.0.1:');
    expect(log().includes('"plainConnection"')).toBe(mode === "prefer");
    expect(security?.status()).toMatchObject({ mode, certificateProblem: "" });
  });
});

test("a token is sent only over TLS", async () => {
  const { grpc, plain } = await serve("accept");
  expect(await call(grpc, { ca: pki.ca, tokenFile, mode: "accept" })).toContain("served token");
  expect(await call(grpc, { ...admin, tokenFile, mode: "prefer" })).toContain("served token");
  expect(plain()?.total).toBe(0);
  expect(await call(grpc, { ...admin, tokenFile, mode: "accept" })).toContain("served plain");
});

test("only a plain client that has been served may retry a port that requires TLS", async () => {
  const { grpc } = await serve("require");
  expect(await call(grpc)).toMatch(/^DENIED/);
  expect(await call(grpc, undefined, true)).toMatch(/^TRANSIENT/);
});

test("a connection that sends nothing has a time limit, and counts toward the port's", async () => {
  const { grpc, plain } = await serve("accept", own, 1);
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  onTestFinished(() => void vi.useRealTimers());
  const dial = () => once(createConnection(splitAddress(grpc)).resume(), "close");
  const closed = [dial(), dial()];
  await Promise.race(closed);
  vi.advanceTimersByTime(HANDSHAKE_MS_MAX);
  await Promise.all(closed);
  expect(plain()?.total).toBe(0);
});

test.each([
  ["does not name localhost; issue one with --host 127.0.0.1,localhost", { hosts: ["127.0.0.1"] }],
  ["does not name 127.0.0.1", { hosts: ["localhost"] }],
  ["leads to no CA", { by: foreign }],
  ["is not valid now", { forMs: -5_000 }],
])("a server at accept reports a certificate that %s", async (why, options) => {
  const files = await pki.issue("peer/1", options);
  const { log, security } = await serve("accept", files);
  expect(log()).toContain(why);
  expect(security?.status().certificateProblem).toContain(why);
  await pki.issue("peer/1", { over: files });
  await there(security).trust.files.reload();
  expect(security?.status().certificateProblem).toBe("");
});

test("a server at require reports a certificate with which it cannot dial", async () => {
  const { log, security } = await serve(
    "require",
    await pki.issueWithUsage("peer/1", "serverAuth"),
  );
  expect(log()).toContain("lacks the key usage clientAuth");
  expect(security?.status().certificateProblem).toContain("lacks the key usage clientAuth");
});

test("a mode alone turns nothing on, and an unknown one is an error", () => {
  expect(loadSecurity({ env: { CADASTRE_TLS_MODE: "require" }, flags: {} })).toEqual({ ok: true });
  expect(JSON.stringify(loadSecurity({ env: {}, flags: { "tls-mode": "on" } }))).toMatch(
    /tls\.mode.*accept/,
  );
  expect(() => new TlsFiles({ ...own, mode: "on" as never })).toThrow("tls.mode must be one of");
});
