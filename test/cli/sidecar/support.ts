// A service on a loopback port that records what it hears, and can stop and start again.

import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { text } from "node:stream/consumers";
import { onTestFinished, vi } from "vitest";
import { splitAddress } from "../../../src/directory/server/config/schema.ts";
import { freeAddress } from "../../kit/processes/ports.ts";

export interface HookBody {
  readonly event: string;
  readonly range: string;
}

export class Service {
  readonly address: string;
  readonly hooks: HookBody[] = [];
  /** The events of hooks and the URLs of other requests, without health checks. */
  readonly heard: string[] = [];
  /** The response ends when this has resolved. `what` is as in `heard`. */
  handle: (what: string, response: ServerResponse) => unknown = () => {};
  readonly #server = createServer({ maxHeaderSize: 2 ** 17 }, (request, response) => {
    this.#serve(request, response).catch(() => response.destroy());
  });

  constructor(address: string) {
    this.address = address;
    onTestFinished(() => this.stop());
  }

  static async start(): Promise<Service> {
    return new Service(await freeAddress()).listen();
  }

  async listen(): Promise<this> {
    await once(this.#server.listen(splitAddress(this.address)), "listening");
    return this;
  }

  stop(): void {
    this.#server.close().closeAllConnections();
  }

  /** Holds the responses to `only`, or all, until the returned function is called. */
  freeze(only?: string): () => void {
    let thaw = (): void => {};
    const thawed = new Promise<void>((resolve) => (thaw = resolve));
    this.handle = (what) => ((only ?? what) === what ? thawed : undefined);
    return thaw;
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { headers, url = "" } = request;
    const [body, event] = [await text(request), headers["cadastre-event"]?.toString()];
    if (event !== undefined) this.hooks.push(JSON.parse(body) as HookBody);
    if (url !== "/healthz") this.heard.push(event ?? url);
    await this.handle(event ?? url, response);
    response.end(JSON.stringify({ headers, length: body.length }));
  }
}

export function eventually(check: () => unknown): Promise<unknown> {
  return vi.waitFor(check, { timeout: 90_000, interval: 10 });
}
