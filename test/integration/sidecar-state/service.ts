// A service in the test's process, behind a sidecar with state. By default it counts.
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { onTestFinished } from "vitest";

export interface Served {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly body: Buffer;
  /** Calls the request's `cadastre-state` URL. */
  readonly state: (method: string, path: string, body?: string | Uint8Array) => Promise<Response>;
}

export async function count({ request, state }: Served): Promise<string> {
  const old = Number(await (await state("GET", "/rows/count")).text());
  if (request.method === "GET") return String(old);
  await state("PUT", "/rows/count", String(old + 1));
  return String(old + 1);
}

export class StateService {
  /** What it returns ends the response. */
  handle: (served: Served) => Promise<string | Buffer | void> = count;
  readonly heard: IncomingMessage[] = [];
  readonly server = createServer((request, response) => {
    this.#serve(request, response).catch(() => response.destroy());
  });

  static async start(): Promise<StateService> {
    const service = new StateService();
    await once(service.server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => service.server.close().closeAllConnections());
    return service;
  }

  get address(): string {
    return `127.0.0.1:${(this.server.address() as AddressInfo).port}`;
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const url = request.headers["cadastre-state"]?.toString();
    if (url === undefined) return void response.end("no state");
    this.heard.push(request);
    const state: Served["state"] = (method, path, body) => fetch(url + path, { method, body });
    response.end(
      (await this.handle({ request, response, state, body: await buffer(request) })) ?? "",
    );
  }
}
