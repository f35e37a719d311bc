// The HTTP surface of a server: liveness, readiness, metrics and status. Only the verdict in the
// metrics needs other servers. Errors are JSON, with the reasons and statuses of wire/errors.
import {
  type IncomingMessage,
  maxHeaderSize,
  type RequestListener,
  type Server,
  type ServerResponse,
  STATUS_CODES,
} from "node:http";
import { TLSSocket } from "node:tls";
import { isIPv4, isIPv6, type Socket } from "node:net";
import fastify, { type FastifyInstance, type FastifyReply, type FastifyRequest } from "fastify";
import { Registry } from "@prometheus-io/client";
import { assert, InvariantError } from "../../common/base/assert.ts";
import { reasonRow, type Reason } from "../../common/wire/errors.ts";
import { livenessChecks, readinessChecks, type HealthCheck } from "./checks.ts";
import { listenErrorOf } from "./listen-error.ts";
import { metricsText } from "./metrics.ts";
import type { AdminPort, VerdictMetrics } from "./port.ts";
import { statusToJson } from "./status-json.ts";
import { addProcessMetrics } from "./process-metrics.ts";
import { promptVerdict } from "./verdict-metrics.ts";
import { readFile } from "node:fs/promises";
import { PACKAGE_URL } from "../../common/package-root.ts";

const FOLDER = new URL("dist/directory/console/", PACKAGE_URL);

const CONSOLE_ROUTES: Readonly<Record<string, readonly [file: string, type: string]>> = {
  "/": ["index.html", "text/html"],
  "/console.js": ["console.js", "text/javascript"],
  "/console.css": ["console.css", "text/css"],
  "/console.svg": ["console.svg", "image/svg+xml"],
};

const HEADERS = {
  "content-security-policy":
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; " +
    "connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  "x-content-type-options": "nosniff",
  "referrer-policy": "no-referrer",
  "cache-control": "no-cache",
};

export interface AdminServerOptions {
  /** Port 0 takes a free one. */
  readonly listen: { readonly host: string; readonly port: number };
  readonly port: AdminPort;
  /** Asks for the cluster's verdict. It gives undefined while this server is no active member. */
  readonly verdict?: () => Promise<VerdictMetrics | undefined>;
  /** Absent: plain HTTP, open to everybody. */
  readonly guard?: HttpGuard | undefined;
  /** Further host names. Without this list, only requests without TLS have their name checked. */
  readonly allowedHosts?: readonly string[] | undefined;
  /** The names in the process's configuration, which always pass. */
  readonly ownHosts?: readonly string[] | undefined;
  /** The JSON API, by path. */
  readonly api?: ReadonlyMap<string, ApiHandler> | undefined;
  /** Told of what failed inside a request, for the log; the answer says nothing of it. */
  readonly onError: (error: unknown) => void;
}

/** Checks permissions itself, by the RPC that it serves, and never rejects. */
export type ApiHandler = (request: IncomingMessage, response: ServerResponse) => Promise<void>;

/** TLS and permissions for the port. */
export interface HttpGuard {
  readonly createServer: (handler: RequestListener) => Server;
  /** Why the request is denied; undefined if it is allowed. */
  denialOf(request: IncomingMessage, route: string, role: RouteRole): Promise<string | undefined>;
  metricsText(): string;
}

export type RouteRole = "anyone" | "reader";

/** Every route and who may use it. Probes need no credential: a kubelet has none. */
export const ROUTE_ROLES: Readonly<Record<string, RouteRole>> = {
  "/livez": "anyone",
  "/readyz": "anyone",
  "/metrics": "reader",
  "/v1/status": "reader",
};

/** What a process says of itself, each from memory. */
export interface Surface {
  liveness(): readonly HealthCheck[];
  readiness(): readonly HealthCheck[];
  /** Runs before each call of `metricsText`. */
  refresh?(): Promise<void>;
  /** Its own series; those of every process are added. */
  metricsText(): string;
  statusJson(): unknown;
}

export interface SurfaceOptions extends Omit<AdminServerOptions, "port"> {
  /** Where the address was given, for the remedy of a ListenError. */
  readonly setting: string;
}

export interface AdminServer {
  /** "host:port" as it listens in fact. */
  readonly address: string;
  /** Ends open connections, too. */
  close(): Promise<void>;
}

/** Nothing here takes a body; requests that carry one are refused early. */
const BODY_BYTES_MAX = 1_024;
/** A span's two keys may take 16 KiB of a URL in hex, which is all that Node allows by default. */
export const HEAD_BYTES_MAX: number = Math.max(32 * 1_024, maxHeaderSize);
const REQUEST_TIMEOUT_MS = 10_000;
/** Load balancers and Prometheus ask under names of their own choice, and learn no keys here. */
const UNDER_ANY_NAME: ReadonlySet<string> = new Set(["/livez", "/readyz", "/metrics"]);

/** Resolves when it listens; rejects with a ListenError. */
export function startAdminServer({ port, ...options }: AdminServerOptions): Promise<AdminServer> {
  const readVerdict = options.verdict && promptVerdict(options.verdict);
  let verdict: VerdictMetrics | undefined;
  const surface: Surface = {
    liveness: () => livenessChecks(port.health()),
    readiness: () => readinessChecks(port.health()),
    refresh: async () => {
      verdict = await readVerdict?.();
    },
    metricsText: () => metricsText({ ...port.metrics(), verdict }),
    statusJson: () => statusToJson(port.status()),
  };
  return serveSurface(surface, { ...options, setting: "listen.http" });
}

/** The same for any process. */
export async function serveSurface(
  surface: Surface,
  options: SurfaceOptions,
): Promise<AdminServer> {
  const { guard } = options;
  const app = fastify({
    ...(guard === undefined ? {} : { serverFactory: guard.createServer }),
    http: { maxHeaderSize: HEAD_BYTES_MAX },
    bodyLimit: BODY_BYTES_MAX,
    forceCloseConnections: true,
    requestTimeout: REQUEST_TIMEOUT_MS,
    return503OnClosing: false,
    schemaController: {
      compilersFactory: { buildValidator: noSchemas, buildSerializer: noSchemas },
    },
    clientErrorHandler: answerUnparsed,
    frameworkErrors: (error, _request, reply) => {
      void sendError(reply, "INVALID", error.message);
    },
  });
  addHostCheck(app, options);
  addRoleCheck(app, options);
  for (const [path, serve] of options.api ?? []) {
    app.get(path, (request, reply) => {
      void serve(request.raw, reply.hijack().raw);
    });
  }
  if (options.api !== undefined) addConsoleRoutes(app);
  addHealthRoutes(app, surface);
  addMetricsRoute(app, surface, guard);
  app.get("/v1/status", () => surface.statusJson());
  addErrorHandlers(app, options);
  const { host, port } = options.listen;
  try {
    await app.listen({ host, port });
  } catch (error) {
    await app.close();
    throw listenErrorOf(hostPort(host, port), options.setting, error);
  }
  const [bound] = app.addresses();
  const boundPort = typeof bound === "object" ? bound.port : port;
  return { address: hostPort(host, boundPort), close: () => app.close() };
}

function hostPort(host: string, port: number): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}

function roleOf(route: string): RouteRole | undefined {
  return Object.hasOwn(CONSOLE_ROUTES, route) ? "anyone" : ROUTE_ROLES[route];
}

function addHostCheck(app: FastifyInstance, options: SurfaceOptions): void {
  const { allowedHosts, listen, ownHosts = [] } = options;
  const allowed = [...(allowedHosts ?? []), ...ownHosts, listen.host];
  app.addHook("onRequest", async ({ headers, routeOptions, socket }, reply) => {
    // Over TLS, the browser has already compared the name with the certificate.
    if (allowedHosts === undefined && socket instanceof TLSSocket) return undefined;
    if (UNDER_ANY_NAME.has(routeOptions.url ?? "")) return undefined;
    if (isHostAllowed(headers.host, allowed)) return undefined;
    const remedy = "add it to --allowed-hosts (http.allowedHosts), or use an IP address";
    return sendError(reply, "DENIED", `this host name is not allowed; ${remedy}`);
  });
}

function addRoleCheck(app: FastifyInstance, { api, guard }: SurfaceOptions): void {
  app.addHook("onRoute", ({ url }) => {
    assert(api?.has(url) === true || roleOf(url) !== undefined, `the route ${url} has a role`);
  });
  if (guard === undefined) return;
  app.server.requestTimeout = REQUEST_TIMEOUT_MS;
  app.addHook("onRequest", async (request, reply) => {
    const route = request.routeOptions.url ?? "(unknown)";
    if (api?.has(route) === true) return undefined;
    const denial = await guard.denialOf(request.raw, route, roleOf(route) ?? "reader");
    return denial === undefined ? undefined : sendError(reply, "DENIED", denial);
  });
}

// ---- Health.

function addHealthRoutes(app: FastifyInstance, surface: Surface): void {
  app.get("/livez", (request, reply) => answerChecks(request, reply, surface.liveness()));
  app.get("/readyz", (request, reply) => answerChecks(request, reply, surface.readiness()));
}

/** A failed answer always lists the checks: it is read when something is wrong. */
function answerChecks(
  request: FastifyRequest,
  reply: FastifyReply,
  checks: readonly HealthCheck[],
): FastifyReply {
  const query = new URL(request.url, "http://server").searchParams;
  const names = checks.map(({ name }) => name);
  for (const key of query.keys()) {
    if (key === "verbose" || key === "exclude") continue;
    return sendError(reply, "INVALID", `query.${key}: unknown; known are verbose and exclude`);
  }
  const excluded = query.getAll("exclude").flatMap((list) => list.split(","));
  const unknown = excluded.find((name) => !names.includes(name));
  if (unknown !== undefined) {
    const known = names.join(", ");
    return sendError(reply, "INVALID", `query.exclude: no check "${unknown}"; there are ${known}`);
  }
  const isOk = checks.every(
    ({ name, problem }) => problem === undefined || excluded.includes(name),
  );
  const lines = isOk && !query.has("verbose") ? [] : checks.map((one) => checkLine(one, excluded));
  return reply
    .code(isOk ? 200 : 503)
    .header("cache-control", "no-store")
    .type("text/plain; charset=utf-8")
    .send([...lines, isOk ? "ok" : "failed"].map((line) => `${line}\n`).join(""));
}

function checkLine({ name, problem }: HealthCheck, excluded: readonly string[]): string {
  if (excluded.includes(name)) return `${name} excluded`;
  return problem === undefined ? `${name} ok` : `${name} failed: ${problem}`;
}

// ---- Metrics.

function addMetricsRoute(
  app: FastifyInstance,
  surface: Surface,
  guard: HttpGuard | undefined,
): void {
  // A set of its own: several servers may live in one process.
  const series = new Registry();
  const stopSampling = addProcessMetrics(series);
  app.addHook("onClose", (_app, done) => {
    stopSampling();
    done();
  });
  app.get("/metrics", async (_request, reply) => {
    await surface.refresh?.();
    const text = `${await series.metrics()}\n${surface.metricsText()}${guard?.metricsText() ?? ""}`;
    return reply.type(series.contentType).send(text);
  });
}

// ---- Errors.

const PATHS = "/livez, /readyz, /metrics and /v1/status";

function addErrorHandlers(app: FastifyInstance, { api, onError }: SurfaceOptions): void {
  const more = api === undefined ? "" : ", and those in /v1/openapi.json";
  app.setNotFoundHandler((request, reply) =>
    sendError(
      reply,
      "NOT_FOUND",
      `no ${request.method} ${pathOf(request.url)}; there are ${PATHS}${more}`,
    ),
  );
  app.setErrorHandler((error, _request, reply) => {
    const status = statusOf(error);
    if (status !== undefined && status < 500) {
      return sendError(reply, "INVALID", error instanceof Error ? error.message : "bad request");
    }
    // A bug ends the process, as it would anywhere else; fastify must not swallow it.
    if (error instanceof InvariantError) queueMicrotask(() => raise(error));
    else onError(error);
    return sendError(reply, "INTERNAL", "the server could not answer");
  });
}

const UNPARSED: Readonly<Record<string, readonly [status: number, message: string]>> = {
  HPE_HEADER_OVERFLOW: [
    431,
    `the URL and headers exceed ${HEAD_BYTES_MAX} bytes; send less at once`,
  ],
  ERR_HTTP_REQUEST_TIMEOUT: [408, "the request did not arrive in time; send it without pauses"],
};
const NOT_HTTP = [400, "the request is not valid HTTP/1.1; percent-encode its URL"] as const;

/** Answers what Node's parser has rejected, for which there is no request object. */
function answerUnparsed({ code }: { readonly code: string }, socket: Socket): void {
  const [status, message] = UNPARSED[code] ?? NOT_HTTP;
  const body = JSON.stringify({ error: { reason: "INVALID", message } });
  const head = [
    `HTTP/1.1 ${status} ${STATUS_CODES[status]}`,
    "content-type: application/json; charset=utf-8",
    `content-length: ${body.length}`,
    "connection: close",
  ];
  if (socket.writable) socket.write([...head, "", body].join("\r\n"));
  socket.destroy();
}

function raise(error: Error): never {
  throw error;
}

function sendError(reply: FastifyReply, reason: Reason, message: string): FastifyReply {
  return reply.code(reasonRow(reason).http).send({ error: { reason, message } });
}

function statusOf(error: unknown): number | undefined {
  if (typeof error !== "object" || error === null || !("statusCode" in error)) return undefined;
  return typeof error.statusCode === "number" ? error.statusCode : undefined;
}

function pathOf(url: string): string {
  return url.split("?")[0] ?? url;
}

/** No route has a schema, and fastify's own compilers would load Ajv at every start. */
function noSchemas(): never {
  throw new Error("the admin server compiles no schemas; check the input in the route");
}

// Serves the web console's files from the build. They hold no data, so anyone may fetch them; the
// page then reads the JSON API with the visitor's own credential.

function addConsoleRoutes(app: FastifyInstance): void {
  for (const [route, [file, type]] of Object.entries(CONSOLE_ROUTES)) {
    app.get(route, async (_request, reply) => {
      const content = await readFile(new URL(file, FOLDER));
      return reply.headers(HEADERS).type(`${type}; charset=utf-8`).send(content);
    });
  }
}

// The check of the Host header, against DNS rebinding. A web page whose own name has been made to
// resolve to this server may read its answers, but the browser still sends that name. No foreign
// page has an IP address of ours or `localhost` as its name, so those always pass.

/** `allowed` holds names, `*.DOMAIN` or `*`. The port is ignored, because a tunnel changes it. */
export function isHostAllowed(header: string | undefined, allowed: readonly string[]): boolean {
  // Every browser sends the header.
  if (header === undefined) return true;
  const host = canonical(header.replace(/:\d*$/, ""));
  if (host === "localhost" || isIPv4(host) || isIPv6(host.replace(/^\[(.*)\]$/, "$1"))) return true;
  return allowed
    .map(canonical)
    .some((name) => (name.startsWith("*") ? host.endsWith(name.slice(1)) : host === name));
}

function canonical(name: string): string {
  return name.toLowerCase().replace(/\.$/, "");
}
