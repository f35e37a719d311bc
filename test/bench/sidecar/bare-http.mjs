// bare-http.mjs PORT [UPSTREAM_PORT CLIENT]
// With one port, a service that gives a small answer. With a second port, the least that a proxy
// can do: it streams each request to that port and back, over kept connections. Its client is
// "node:http" or "undici".
import http from "node:http";

const [port, upstream] = process.argv.slice(2, 4).map(Number);
const client = process.argv[4];
const host = "127.0.0.1";

function serve(_request, response) {
  response.setHeader("content-type", "application/json").end('{"ok":true}');
}

function nodeProxy() {
  const agent = new http.Agent({ keepAlive: true });
  return (request, response) => {
    const { method, url: path, rawHeaders: headers } = request;
    const onward = http.request(
      { host, port: upstream, agent, method, path, headers },
      (answer) => {
        answer.pipe(response.writeHead(answer.statusCode, answer.rawHeaders));
      },
    );
    request.pipe(onward).on("error", () => response.destroy());
  };
}

async function undiciProxy() {
  const { Pool } = await import("undici");
  const options = { headersTimeout: 0, bodyTimeout: 0, keepAliveTimeout: 600_000 };
  const pool = new Pool(`http://${host}:${upstream}`, options);
  return (request, response) => {
    const { method, url: path, rawHeaders: headers } = request;
    const body = "content-length" in request.headers ? request : null;
    pool.dispatch(
      { method, path, headers, body },
      {
        onRequestStart() {},
        onResponseStart({ rawHeaders }, status) {
          const texts = rawHeaders.map((field) => field.toString("latin1"));
          response.writeHead(status, texts);
        },
        onResponseData(controller, chunk) {
          if (response.write(chunk)) return;
          controller.pause();
          response.once("drain", () => controller.resume());
        },
        onResponseEnd: () => response.end(),
        onResponseError: () => response.destroy(),
      },
    );
  };
}

const proxy = client === "undici" ? undiciProxy : nodeProxy;
// Connections stay open while the other contestant has its turn.
const server = http.createServer({ keepAliveTimeout: 0 }, client ? await proxy() : serve);
server.listen(port, host);
process.once("disconnect", () => process.exit());
