// Every RPC of the proto files and every HTTP route, against every kind of credential, over real
// TLS. The services are stand-ins that record whether they were reached.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect, type IncomingHttpHeaders } from "node:http2";
import { status } from "@grpc/grpc-js";
import * as fc from "fast-check";
import { afterAll, describe, expect, onTestFinished, test } from "vitest";
import { ROUTE_ROLES, serveSurface } from "../../../../src/directory/admin/server.ts";
import { failed, ok } from "../../../../src/common/base/result.ts";
import { grpcChannel } from "../../../../src/library/client/grpc/grpc-channel.ts";
import { httpGuard } from "../../../../src/directory/server/transport/auth/http-guard.ts";
import {
  declaredRules,
  rulesByPath,
} from "../../../../src/directory/server/transport/auth/rpc-roles.ts";
import { Security } from "../../../../src/directory/server/transport/auth/security.ts";
import { startGrpcServer } from "../../../../src/directory/server/transport/grpc/grpc-server.ts";
import { jsonApi } from "../../../../src/directory/server/transport/http/json-api.ts";
import { apiRoutes } from "../../../../src/directory/server/transport/http/routes.ts";
import { HealthService } from "../../../../src/directory/server/features/cluster/health.ts";
import { Drain } from "../../../../src/directory/server/features/watch/news.ts";
import type { TlsOptions } from "../../../../src/common/tls/tls-files.ts";
import type { Refusal } from "../../../../src/common/wire/api.ts";
import {
  type AnyStream,
  type ApiServices,
  methodOf,
} from "../../../../src/common/wire/api-services.ts";
import { byMethod, methodRows, type NamedRow } from "../../../../src/common/wire/methods.ts";
import { refusal } from "../../../../src/common/wire/refusal.ts";
import { HEARTBEAT } from "../../../../src/common/wire/streams/heartbeat.ts";
import { beatOf } from "../heartbeat/rig.ts";
import { recordingLogger } from "../../../integration/net/support.ts";
import { httpsGet } from "../../../kit/processes/https.ts";
import { there } from "../../../kit/there.ts";
import { Pki } from "../../../common/tls/pki.ts";
import { samplesOf } from "../../../common/wire/arbitraries/arbitraries.ts";

const SERVED = failed(refusal("ALREADY_EXISTS", "served"));
const [pki, foreign] = [await Pki.create(), await Pki.create()];
const logger = recordingLogger();
const auth = { keySet: pki.keySet, audience: "cadastre", revoked: pki.write("admin/gone\n") };
const tls = await pki.issue("peer/1");
const security = await Security.open({ tls, auth }, { role: "peer" }, logger);
const reached = new Set<string>();
const drain = new AbortController();
const services = byMethod<ApiServices>(({ row, method }) => {
  const serve = (): Promise<typeof SERVED> => Promise.resolve(reached.add(method) && SERVED);
  return row.kind === "unary"
    ? serve
    : async function* stream() {
        yield await serve();
      };
});
const reports = { logger, onFatal: (error: Error) => expect.fail(error.message) };
const guard = httpGuard(security);
const grpc = await startGrpcServer({
  services,
  heartbeat: () => ({ beat: () => Promise.resolve(SERVED), close: () => {} }),
  health: new HealthService({ services: [], isReady: () => true, drain: new Drain(drain.signal) }),
  listen: "127.0.0.1:0",
  security,
  ...reports,
});
const SURFACE = {
  liveness: () => [],
  readiness: () => [],
  metricsText: () => "",
  statusJson: () => ({}),
};
const SURFACE_OPTIONS = {
  listen: { host: "127.0.0.1", port: 0 },
  setting: "",
  guard,
  onError: () => {},
};
const http = await serveSurface(SURFACE, {
  ...SURFACE_OPTIONS,
  api: jsonApi({ services, auth: { security, guard }, ...reports }),
});

afterAll(async () => {
  drain.abort();
  await Promise.all([grpc.close(0), http.close()]);
  security.close();
  for (const one of [pki, foreign]) one.remove();
});

async function withToken(claims: Record<string, unknown>, issuer = pki): Promise<TlsOptions> {
  return { ca: pki.ca, tokenFile: pki.write(await issuer.token(claims)) };
}

const ADMIN = { cadastre_role: "admin" };
/** Each credential, and the declared roles whose methods it may call. Undefined: without TLS. */
const CALLERS: readonly (readonly [string, TlsOptions | undefined, string])[] = [
  ["reader", await pki.issue("reader/r"), "anyone reader"],
  ["router", await pki.issue("router/r"), "anyone reader"],
  ["node", await pki.issue("node/a"), "anyone reader node"],
  ["operator", await pki.issue("operator/o"), "anyone reader operator"],
  ["admin", await pki.issue("admin/a"), "anyone reader node operator admin"],
  ["peer", await pki.issue("peer/2"), "anyone"],
  ["no credential", { ca: pki.ca }, "anyone"],
  ["no TLS", undefined, ""],
  ["expired certificate", await pki.issue("admin/a", { forMs: -5_000 }), "anyone"],
  ["foreign certificate", await pki.issue("admin/a", { by: foreign }), "anyone"],
  ["revoked certificate", await pki.issue("admin/gone"), "anyone"],
  ["reader's token", await withToken({}), "anyone reader"],
  ["admin's token", await withToken(ADMIN), "anyone reader node operator admin"],
  ["expired token", await withToken({ ...ADMIN, exp: Date.now() / 1_000 - 5 }), "anyone"],
  ["foreign token", await withToken(ADMIN, foreign), "anyone"],
  ["revoked token", await withToken({ ...ADMIN, sub: "gone" }), "anyone"],
  [
    "reader's token over an admin's certificate",
    { ...(await pki.issue("admin/a")), ...(await withToken({})) },
    "anyone reader",
  ],
];
/** Methods of the role "operator" that a storage node may call for itself or its own ranges. */
const OWNER_MAY = methodRows()
  .filter(({ row }) => row.ownerMay)
  .map(({ row }) => row.path);

/** Sends requests that cannot be decoded, so only the gate can have denied one. */
async function deniedPaths(files: TlsOptions | undefined): Promise<string[]> {
  const [ca, cert, key, token] = [files?.ca, files?.cert, files?.key, files?.tokenFile].map(
    (file) => file && readFileSync(file, "utf8"),
  );
  const session = connect(`${files ? "https" : "http"}://${grpc.address}`, {
    ca,
    cert,
    key,
    servername: "localhost",
  });
  onTestFinished(() => session.destroy());
  const headers = {
    ":method": "POST",
    "content-type": "application/grpc",
    ...(token && { authorization: `Bearer ${token}` }),
  };
  const calls = declaredRules().map(async ({ path }) => {
    const stream = session
      .request({ ...headers, ":path": path })
      .end(Buffer.from([0, 0, 0, 0, 1, 0xff]));
    const [response] = (await once(stream, "response")) as [IncomingHttpHeaders];
    return response["grpc-status"] === String(status.PERMISSION_DENIED) ? [path] : [];
  });
  return (await Promise.all(calls)).flat();
}

describe.each(CALLERS)("%s", (name, files, roles) => {
  const mayUse = (role: string | undefined): boolean => roles.split(" ").includes(there(role));

  test("is denied exactly the RPCs of other roles, before their requests are read", async () => {
    const expected = declaredRules().filter(
      ({ path, role }) => !mayUse(role) && !(name === "node" && OWNER_MAY.includes(path)),
    );
    expect(await deniedPaths(files)).toEqual(expected.map(({ path }) => path));
  });

  test("is denied exactly the JSON routes of other roles", async () => {
    for (const { path, row } of apiRoutes()) {
      const url = `://${http.address}${path}?unknown=1`;
      const answer = await (files ? httpsGet(`https${url}`, files) : fetch(`http${url}`));
      const isAllowed = mayUse(row.role) || (name === "node" && OWNER_MAY.includes(row.path));
      expect([path, answer.status]).toEqual([path, isAllowed ? 400 : 403]);
    }
  });

  test("is denied exactly the HTTP routes of other roles", async () => {
    for (const [route, role] of Object.entries(ROUTE_ROLES)) {
      const url = `://${http.address}${route}`;
      const answer = await (files ? httpsGet(`https${url}`, files) : fetch(`http${url}`));
      expect([route, answer.status]).toEqual([route, mayUse(role) ? 200 : 403]);
    }
  });
});

test("only health checks are open to anyone, and a reader changes nothing", () => {
  const open = declaredRules().filter(({ role }) => role === "anyone");
  expect(open.filter(({ path }) => !path.startsWith("/grpc.health.v1."))).toEqual([]);
  const ofReaders = methodRows().filter(({ row }) => row.role === "reader" && row.mutates);
  expect(ofReaders.map(({ method }) => method)).toEqual([
    "getCallerSecret",
    "reportKeyRules",
    "reportLinks",
    "reportUnreachable",
  ]);
  const changesCluster = methodRows().filter(
    ({ service, row }) => service === "cluster" && row.mutates,
  );
  expect(new Set(changesCluster.map(({ row }) => row.role))).toEqual(new Set(["admin"]));
});

test("no server starts if any RPC of the proto files has no role", () => {
  const ours = declaredRules().filter(({ path }) => path.startsWith("/cadastre."));
  expect(ours.length).toBeGreaterThan(30);
  for (const rule of ours) {
    expect(() => rulesByPath(ours.filter((other) => other !== rule))).toThrow(rule.path);
  }
});

/** Calls every RPC with a valid request through the client's channel, batched streams included. */
async function refusalsFor(
  who: string,
  sharesWatchStreams = false,
): Promise<Map<NamedRow, Refusal>> {
  const channel = grpcChannel(grpc.address, { tls: await pki.issue(who), sharesWatchStreams });
  onTestFinished(() => channel.close());
  const refusals = new Map<NamedRow, Refusal>();
  reached.clear();
  for (const named of methodRows()) {
    const [request] = await fc.sample(samplesOf(named.service, named.method).request, {
      seed: 1,
      numRuns: 1,
    });
    const call = async (): Promise<void> => {
      const called = methodOf(channel.services, named)(request, { timeoutMs: 15_000 });
      const frames =
        named.row.kind === "unary" ? [await called] : (called as never as ReturnType<AnyStream>);
      for await (const frame of frames) if (!frame.ok) refusals.set(named, frame.error);
    };
    // Concurrent calls are batched.
    await Promise.all([call(), call(), call()]);
  }
  expect(refusals.size).toBe(methodRows().length);
  return refusals;
}

test.each([false, true])("an admin reaches every service (shared watches: %s)", async (shares) => {
  const refusals = await refusalsFor("admin/a", shares);
  expect([...refusals].filter(([, { message }]) => message !== "served")).toEqual([]);
});

test("a reader changes nothing through the mutation stream", async () => {
  await refusalsFor("reader/r");
  const changes = methodRows().filter(({ method, row }) => row.mutates && reached.has(method));
  expect(changes.map(({ method }) => method)).toEqual([
    "getCallerSecret",
    "reportKeyRules",
    "reportLinks",
    "reportUnreachable",
  ]);
  expect(reached).toContain("lookupBatch");
});

test("a storage node reaches no service in another node's name", async () => {
  await refusalsFor("node/somebody-else");
  const changes = methodRows().filter(({ row }) => row.role !== "reader");
  expect(changes.filter(({ method }) => reached.has(method))).toEqual([]);
});

test.each(["reader", "node", "operator"])(
  "a %s of another keyspace reaches only what is shared",
  async (role) => {
    for (const shares of [false, true]) {
      await refusalsFor(`${role}/somebody-else?keyspace=another`, shares);
      // The check itself calls getRange and getMove; the lists are filtered.
      expect(reached).toEqual(
        new Set([
          "getRange",
          "reportUnreachable",
          "getVerdict",
          "listEvents",
          "getMove",
          "getCallerSecret",
          "getRevocations",
          "getStatus",
          "listKeyspaces",
          "listNodes",
          "watchShardMap",
        ]),
      );
    }
    const files = await pki.issue(`${role}/somebody-else?keyspace=another`);
    expect((await httpsGet(`https://${http.address}/metrics`, files)).status).toBe(403);
  },
);

test("the JSON API keeps a scoped reader within its keyspaces", async () => {
  const files = await pki.issue("reader/r?keyspace=mine");
  for (const path of ["lookup", "listRanges", "watch"]) {
    const url = `https://${http.address}/v1/directory/${path}?keyspace=`;
    expect(await (await httpsGet(`${url}mine`, files)).text()).toContain("served");
    expect((await httpsGet(`${url}other`, files)).status).toBe(403);
  }
});

test("a watch over HTTP ends when its token expires", async () => {
  const [frame] = await fc.sample(samplesOf("directory", "watch").answer, { seed: 1, numRuns: 1 });
  const watching = byMethod<ApiServices>(
    () =>
      async function* stream(_request: unknown, { signal }: { signal: AbortSignal }) {
        yield ok(frame);
        await once(signal, "abort");
      },
  );
  const api = jsonApi({ services: watching, auth: { security, guard }, ...reports });
  const server = await serveSurface(SURFACE, { ...SURFACE_OPTIONS, api });
  onTestFinished(() => server.close());
  const files = await withToken({ exp: Date.now() / 1_000 + 4 });
  const answer = await httpsGet(`https://${server.address}/v1/directory/watch`, files);
  expect(await answer.text()).toMatch(/data: .*\n\nevent: failure\ndata: .*"DENIED"/);
}, 20_000);

test("denials and changes are logged with the identity, and no line holds a secret", () => {
  const text = JSON.stringify(logger.lines);
  expect(text).toMatch(
    /"denied".{0,40}"identity":"reader\/r","method":"\/cadastre.v1.Ownership\/Grant"/,
  );
  expect(text).toMatch(/"audit".{0,40}"identity":"admin\/a".{0,60}Ownership\/Grant"/);
  expect(text).not.toMatch(/"audit".{0,120}Ownership\/Renew"/);
  expect(text).not.toMatch(/eyJ|PRIVATE KEY/);
});

test.each([
  ["a", ["own"], status.ALREADY_EXISTS],
  ["b", ["own"], status.PERMISSION_DENIED],
  ["a", ["own", "other"], status.PERMISSION_DENIED],
  ["a", [], status.PERMISSION_DENIED],
])("node a of one keyspace beats as %s of %j, and gets status %i", async (id, keyspaces, code) => {
  const token = await pki.token({ sub: "a", cadastre_role: "node", cadastre_keyspaces: ["own"] });
  const session = connect(`https://${grpc.address}`, {
    ca: readFileSync(pki.ca),
    checkServerIdentity: () => undefined,
  });
  onTestFinished(() => void setImmediate(() => session.destroy()));
  const node = { ...beatOf(id).node, keyspaces, allKeyspaces: keyspaces.length === 0 };
  const beat = HEARTBEAT.encodeRequest(beatOf(id, { node }));
  const headers = { "content-type": "application/grpc", authorization: `Bearer ${token}` };
  const stream = session
    .request({ ":method": "POST", ":path": HEARTBEAT.path, ...headers })
    .end(Buffer.concat([Buffer.of(0, 0, 0, 0, beat.length), beat]));
  const [response] = (await once(stream, "response")) as [IncomingHttpHeaders];
  expect(response["grpc-status"]).toBe(String(code));
});
