// Reads a key of the keyspace "fruit", or writes it if a value is given.
//
//   node client.mjs KEY [VALUE]
import { connect } from "cadastre";

const [key, body] = process.argv.slice(2);
const cadastre = connect(process.env.CADASTRE_ENDPOINTS || "127.0.0.1:7400");
const routes = await cadastre.routes("fruit");
const response = await routes.fetch(key, { method: body === undefined ? "GET" : "PUT", body });
console.log(response.status, await response.text(), "from", response.headers.get("served-by"));
await cadastre.close();
