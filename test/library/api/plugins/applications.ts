// An Express and a Fastify application, each with ten widely used plugins, and requests for them.
import type http from "node:http";
import { buffer } from "node:stream/consumers";
import { gunzipSync } from "node:zlib";
import fastifyCompress from "@fastify/compress";
import fastifyCookie from "@fastify/cookie";
import fastifyCors from "@fastify/cors";
import fastifyFormbody from "@fastify/formbody";
import fastifyHelmet from "@fastify/helmet";
import fastifyMultipart from "@fastify/multipart";
import fastifyRateLimit from "@fastify/rate-limit";
import fastifyStatic from "@fastify/static";
import fastifySwagger from "@fastify/swagger";
import fastifyWebsocket from "@fastify/websocket";
import compression from "compression";
import cookieParser from "cookie-parser";
import cors from "cors";
import express from "express";
import { rateLimit } from "express-rate-limit";
import session from "express-session";
import { fastify, type FastifyPluginCallback } from "fastify";
import helmet from "helmet";
import morgan from "morgan";
import multer from "multer";
import { open } from "../proxy/fleet.ts";

export const LARGE = "large ".repeat(1_000);
export const ORIGIN = "https://shop.example";
/** Whether Cadastre's plugin or middleware comes before the others, or after them. */
export const PLACES = ["first", "last"] as const;
export type Place = (typeof PLACES)[number];

const CORS = { origin: ORIGIN, credentials: true };

export async function fastifyWithPlugins(
  server: http.Server,
  place: Place,
  own?: FastifyPluginCallback,
  max = 1_000,
) {
  const app = fastify({ serverFactory: (handler) => server.on("request", handler) });
  if (own && place === "first") await app.register(own);
  await app.register(fastifyCors, CORS);
  await app.register(fastifyHelmet);
  await app.register(fastifyCookie);
  await app.register(fastifyCompress);
  await app.register(fastifyRateLimit, { max });
  await app.register(fastifyFormbody);
  await app.register(fastifyMultipart);
  await app.register(fastifySwagger);
  await app.register(fastifyWebsocket);
  await app.register(fastifyStatic, { root: import.meta.dirname });
  if (own && place === "last") await app.register(own);
  app.get("/t/:id/large", () => LARGE);
  app.get("/t/:id/cookie", ({ cookies }, reply) => reply.setCookie("new", "1").send(cookies));
  app.post("/t/:id/echo", ({ body }) => body);
  app.post("/t/:id/file", async (request) => (await request.file())?.toBuffer());
  app.get("/t/:id/socket", { websocket: true }, (socket) => {
    socket.on("message", (data) => socket.send(data));
  });
  return await app.ready().then(() => ({ app }));
}

/** A body parser always comes after the middleware, as the documentation asks. */
export function expressWithPlugins(server: http.Server, place: Place, own?: express.Handler) {
  const app = express().set("trust proxy", "loopback");
  if (own && place === "first") app.use(own);
  app.use(morgan("combined", { stream: { write: () => {} } }));
  app.use(cors(CORS), helmet(), compression(), cookieParser(), rateLimit({ limit: 1_000 }));
  app.use(session({ secret: "s", resave: false, saveUninitialized: true }));
  app.use(express.static(import.meta.dirname));
  if (own && place === "last") app.use(own);
  app.use(express.json(), express.urlencoded());
  app.get("/t/:id/large", (_request, response) => response.send(LARGE));
  app.get("/t/:id/cookie", ({ cookies }, response) => response.cookie("new", "1").json(cookies));
  app.post("/t/:id/echo", ({ body }, response) => response.json(body));
  app.post("/t/:id/file", multer().single("f"), ({ file }, response) =>
    response.send(file?.buffer),
  );
  app.get("/t/:id/visits", (request, response) => {
    const state = request.session as { visits?: number };
    state.visits = (state.visits ?? 0) + 1;
    response.json(state.visits);
  });
  server.on("request", app);
}

const post = (type: string, body: string) => {
  return { method: "POST", headers: { "content-type": type }, body };
};
const DISPOSITION = 'form-data; name="f"; filename="f"';
const FILE = `--x\r\ncontent-disposition: ${DISPOSITION}\r\n\r\n${LARGE}\r\n--x--\r\n`;

export const REQUESTS: Record<string, [path: string, options?: object]> = {
  "a large response": ["/t/apple/large"],
  "a compressed response": ["/t/apple/large", { headers: { "accept-encoding": "gzip" } }],
  HEAD: ["/t/apple/large", { method: "HEAD" }],
  cookies: ["/t/apple/cookie", { headers: { cookie: "old=2", origin: ORIGIN } }],
  JSON: ["/t/apple/echo", post("application/json", '{"n":1}')],
  "a form": ["/t/apple/echo", post("application/x-www-form-urlencoded", "n=1&m=2")],
  "an upload": ["/t/apple/file", post("multipart/form-data; boundary=x", FILE)],
  "a preflight": [
    "/t/apple/echo",
    { method: "OPTIONS", headers: { origin: ORIGIN, "access-control-request-method": "POST" } },
  ],
  "a static file": ["/applications.ts"],
  "an unknown path": ["/t/apple/none"],
};

/** These differ from one response to the next, or say how a response has travelled. */
const UNCOMPARED = /^(date|connection|keep-alive|cadastre-.*|x-ratelimit-(reset|remaining))$/;

/** What a browser would act on. Repeated headers stay apart. */
export async function observe(to: { address: string }, path: string, options?: object) {
  const response = await open(to, path, options);
  const bytes = await buffer(response);
  const isZipped = response.headers["content-encoding"] === "gzip";
  const headers = Object.entries(response.headersDistinct)
    .filter(([name]) => !UNCOMPARED.test(name))
    .map(
      ([name, values]) => [name, values?.map((one) => one.replace(/sid=[^;]*/, "sid"))] as const,
    );
  const body = String(isZipped ? gunzipSync(bytes) : bytes);
  return { status: response.statusCode, headers: Object.fromEntries(headers), body };
}
