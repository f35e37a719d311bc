// A grpc-js server that answers each request with its own bytes: the most unary calls that any
// server on this stack can answer. Takes the address to listen on and the path of its one method.
import { Server, ServerCredentials } from "@grpc/grpc-js";

const [address, path] = process.argv.slice(2);
const asIs = (bytes) => bytes;
const server = new Server({ "grpc.enable_channelz": 0 });
server.register(path, (call, reply) => reply(null, call.request), asIs, asIs, "unary");
server.bindAsync(address, ServerCredentials.createInsecure(), (error) => {
  if (error) throw error;
  process.stdout.write("listening\n");
});
process.once("disconnect", () => process.exit());
