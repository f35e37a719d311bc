// A service that runs the command in a POST's body, with its state URL in place of "$URL", and
// answers with success whatever the command does. A GET lists the names of the rows.
import { execFile } from "node:child_process";
import { createServer } from "node:http";
import { json } from "node:stream/consumers";

async function answer(request) {
  const url = request.headers["cadastre-state"];
  if (url === undefined) return "";
  if (request.method === "GET") {
    const { rows } = await (await fetch(`${url}/rows`)).json();
    return JSON.stringify(rows.map(({ name }) => name));
  }
  const [program, ...args] = (await json(request)).map((word) => word.replace("$URL", url));
  return new Promise((resolve) => execFile(program, args, (error) => resolve(error?.message)));
}

const server = createServer((request, response) => {
  void answer(request).then((text) => response.end(text));
});
server.listen(process.env.PORT, "127.0.0.1", () => process.stdout.write("service is up\n"));
