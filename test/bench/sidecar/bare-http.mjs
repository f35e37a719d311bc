// With one port, a service that gives a small answer. With a second port, the least that a proxy
// on node:http can do: it pipes each request to that port and back, over kept connections.
import http from "node:http";

const [port, upstream] = process.argv.slice(2).map(Number);
const host = "127.0.0.1";
const agent = new http.Agent({ keepAlive: true });

function serve(_request, response) {
  response.setHeader("content-type", "application/json").end('{"ok":true}');
}

function proxy(request, response) {
  const { method, url: path, rawHeaders: headers } = request;
  const onward = http.request({ host, port: upstream, agent, method, path, headers }, (answer) => {
    answer.pipe(response.writeHead(answer.statusCode, answer.rawHeaders));
  });
  request.pipe(onward).on("error", () => response.destroy());
}

// Connections stay open while the other contestant has its turn.
const server = http.createServer({ keepAliveTimeout: 0 }, upstream === undefined ? serve : proxy);
server.listen(port, host);
process.once("disconnect", () => process.exit());
