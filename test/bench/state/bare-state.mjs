// bare-state.mjs PORT [SERVICE_PORT]
// With one port, a service that counts POSTs in the row "count" behind the header cadastre-state.
// With a second port, the least that a proxy can do for that service: it passes each request on,
// with a URL on a port of its own, and serves the row from a Map. Both have undici as their client.
import { once } from "node:events";
import http from "node:http";
import { Pool } from "undici";

const [port, servicePort] = process.argv.slice(2, 4).map(Number);
const host = "127.0.0.1";
const POOL_OPTIONS = { headersTimeout: 0, bodyTimeout: 0, keepAliveTimeout: 600_000 };
// Connections stay open while the other contestant has its turn. A service that states no timeout,
// unlike Node's default, would get a new connection from its sidecar for each POST.
const SERVER_OPTIONS = { keepAliveTimeout: 600_000 };

function exchange(pool, options) {
  return new Promise((resolve, reject) => {
    const answer = { status: 0, text: "" };
    pool.dispatch(options, {
      onRequestStart() {},
      onResponseStart: (_, status) => void (answer.status = status),
      onResponseData: (_, chunk) => void (answer.text += chunk),
      onResponseEnd: () => resolve(answer),
      onResponseError: (_, error) => reject(error),
    });
  });
}

function service() {
  // Each service has one proxy, and so one origin.
  let pool;
  const count = async ({ headers, method }) => {
    const url = headers["cadastre-state"];
    if (url === undefined) return "0";
    const pathStart = url.indexOf("/", "http://".length);
    pool ??= new Pool(url.slice(0, pathStart), POOL_OPTIONS);
    const path = `${url.slice(pathStart)}/rows/count`;
    const old = await exchange(pool, { method: "GET", path });
    if (old.status !== 200 && old.status !== 404) throw new Error(old.text);
    if (method === "GET") return String(Number(old.text));
    const body = String(Number(old.text) + 1);
    const put = await exchange(pool, { method: "PUT", path, body });
    if (put.status !== 204) throw new Error(put.text);
    return body;
  };
  return (request, response) =>
    count(request).then(
      (body) => response.end(body),
      (error) => response.writeHead(500).end(error.message),
    );
}

function serveRows() {
  const rows = new Map();
  return (request, response) => {
    if (request.method === "GET") {
      const value = rows.get(request.url);
      response.statusCode = value === undefined ? 404 : 200;
      return void response.end(value);
    }
    const chunks = [];
    request.on("data", (chunk) => chunks.push(chunk));
    request.on("end", () => {
      rows.set(request.url, Buffer.concat(chunks));
      response.writeHead(204).end();
    });
  };
}

async function proxy() {
  const rows = http.createServer(SERVER_OPTIONS, serveRows()).listen(0, host);
  await once(rows, "listening");
  const origin = `http://${host}:${rows.address().port}`;
  const pool = new Pool(`http://${host}:${servicePort}`, POOL_OPTIONS);
  // The scenario's requests have no body, and their answers are small.
  return ({ method, rawHeaders, url: path }, response) => {
    const headers = [...rawHeaders, "cadastre-state", origin + path];
    pool.dispatch(
      { method, path, headers },
      {
        onRequestStart() {},
        onResponseStart(controller, status) {
          const texts = controller.rawHeaders.map((field) => field.toString("latin1"));
          response.writeHead(status, texts);
        },
        onResponseData: (_, chunk) => void response.write(chunk),
        onResponseEnd: () => response.end(),
        onResponseError: () => response.destroy(),
      },
    );
  };
}

http.createServer(SERVER_OPTIONS, servicePort ? await proxy() : service()).listen(port, host);
process.once("disconnect", () => process.exit());
