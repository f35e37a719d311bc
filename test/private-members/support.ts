// Bare HTTP and gRPC servers on loopback. Each ends with its test.
import { once } from "node:events";
import type { ClientRequest, IncomingMessage } from "node:http";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import * as grpc from "@grpc/grpc-js";
import { onTestFinished } from "vitest";
import { bytesMethod } from "../../src/directory/server/transport/grpc/bytes-method.ts";

export type Address = { readonly host: string; readonly port: number };

export const ECHO_PATH = "/test.Echo/Echo";

/** Follows a path of members that the types do not show. */
export function hidden(owner: unknown, ...path: string[]): unknown {
  return path.reduce((at, name) => Reflect.get(Object(at), name) as unknown, owner);
}

export async function open(server: Server): Promise<Address> {
  const sockets: Socket[] = [];
  server.on("connection", (socket) => sockets.push(socket.on("error", () => {})));
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return { host: "127.0.0.1", port: (server.address() as AddressInfo).port };
}

export async function bodyOf(request: ClientRequest): Promise<string> {
  const [response] = (await once(request, "response")) as [IncomingMessage];
  return text(response);
}

export async function echoServer(onCall: (call: object) => void = () => {}) {
  const server = new grpc.Server();
  const serve: grpc.handleServerStreamingCall<Buffer, Buffer> = (call) => {
    onCall(call);
    call.write(call.request);
    call.end();
  };
  server.addService({ serve: bytesMethod(ECHO_PATH, { responseStream: true }) }, { serve });
  const injector = server.createConnectionInjector(grpc.ServerCredentials.createInsecure());
  const listener = createServer((socket) => injector.injectConnection(socket));
  onTestFinished(() => server.forceShutdown());
  return { server, listener, address: await open(listener) };
}

/** Calls an echo server on a new channel. `answer` is the response, or the error's details. */
export function echo(
  { host, port }: Address,
  credentials: grpc.ChannelCredentials = grpc.credentials.createInsecure(),
): { call: grpc.ClientUnaryCall; answer: Promise<string> } {
  const options = { "grpc.enable_http_proxy": 0, "grpc.enable_retries": 0 };
  const client = new grpc.Client(`${host}:${port}`, credentials, options);
  onTestFinished(() => client.close());
  let settle: (answer: string) => void;
  const answer = new Promise<string>((resolve) => (settle = resolve));
  const encode = (sent: string): Buffer => Buffer.from(sent);
  const call = client.makeUnaryRequest(ECHO_PATH, encode, String, "hi", (error, received) =>
    settle(error?.details ?? String(received)),
  );
  return { call, answer };
}
