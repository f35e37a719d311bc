// The service that a sidecar runs. Under Plug'n'Play it finds its dependency only if the sidecar
// has passed Yarn's loader on.
require("ws");

require("node:http")
  .createServer((request, response) => response.end(request.headers["cadastre-key"]))
  .listen(process.env.PORT, process.env.HOST);
