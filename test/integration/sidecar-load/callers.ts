// Callers that know nothing of Cadastre and never retry: single requests, steady load and streams.
import { once } from "node:events";
import http from "node:http";
import { createInterface } from "node:readline";
import { text } from "node:stream/consumers";
import { isDeepStrictEqual } from "node:util";
import { WebSocket } from "ws";
import { there } from "../../kit/there.ts";
import { delay, until, WAIT_MS } from "../../kit/processes/waiting.ts";

/** What service.mjs answers. */
export interface Stamp {
  readonly name: string;
  readonly epoch: number;
  readonly echo: string;
}

export interface Answer {
  /** The status with any `cadastre-outcome`, as in "502 unknown", or a connection's error code. */
  readonly outcome: string;
  readonly body: string;
}

export function responseOf(request: http.ClientRequest): Promise<http.IncomingMessage> {
  return new Promise((resolve, reject) => {
    request.on("response", resolve).on("error", reject);
  });
}

export async function call(url: string, options: http.RequestOptions = {}, body = "") {
  return answerOf(responseOf(http.request(url, { agent: false, ...options }).end(body)));
}

export async function answerOf(arriving: Promise<http.IncomingMessage>): Promise<Answer> {
  try {
    const response = await arriving;
    const outcome = [response.statusCode, response.headers["cadastre-outcome"]].join(" ").trim();
    return { outcome, body: await text(response) };
  } catch (error) {
    return { outcome: String((error as NodeJS.ErrnoException).code), body: String(error) };
  }
}

/** Four callers a key: GET and POST, each with and without keep-alive. */
export class Load {
  /** The origins that the callers use in turn, as a load balancer's list would have them. */
  readonly fronts: Set<string>;
  readonly failed: (Answer & { readonly method: string; readonly url: string })[] = [];
  /** Answers to another request, from two owners of one epoch, or from an outdated epoch. */
  readonly wrong: string[] = [];
  readonly acknowledgedPosts: string[] = [];
  readonly #agent = new http.Agent({ keepAlive: true, timeout: 2_000 });
  readonly #newest = new Map<string, Stamp>();
  readonly #callers: Promise<void>[];
  /** The service that last answered each caller. */
  readonly #servedBy = new Map<object, string>();
  #sent = 0;
  #isStopped = false;

  constructor(keys: readonly string[], fronts: readonly string[]) {
    this.fronts = new Set(fronts);
    const kinds = ["GET", "POST"].flatMap((method) =>
      [this.#agent, false].map((agent) => ({ method, agent })),
    );
    this.#callers = keys.flatMap((key) => kinds.map((kind) => this.#run({ key, ...kind })));
  }

  /** Waits until every caller has had a new answer, and these services alone gave the latest. */
  async untilServedBy(...nodes: readonly { readonly name: string }[]): Promise<void> {
    const names = nodes.map(({ name }) => name);
    this.#servedBy.clear();
    const isSo = (): boolean =>
      this.#servedBy.size === this.#callers.length &&
      isDeepStrictEqual(new Set(this.#servedBy.values()), new Set(names));
    await until(isSo, `the keys are served by ${names.join()}`, WAIT_MS);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await Promise.all(this.#callers);
    this.#agent.destroy();
  }

  async #run(caller: { key: string; method: string; agent: http.Agent | boolean }): Promise<void> {
    const { key, method, agent } = caller;
    for (let turn = this.#sent; !this.#isStopped; turn++) {
      const path = `/tenants/${key}/echo?${this.#sent++}`;
      const url = there([...this.fronts][turn % this.fronts.size]) + path;
      const body = method === "POST" ? ` body ${turn}` : "";
      const floor = this.#newest.get(key)?.epoch ?? 1;
      const answer = await call(url, { method, agent }, body);
      if (answer.outcome === "200") {
        const stamp = JSON.parse(answer.body) as Stamp;
        const newest = this.#newest.get(key) ?? stamp;
        const isSecondOwner = stamp.epoch === newest.epoch && stamp.name !== newest.name;
        if (stamp.echo !== path + body || stamp.epoch < floor || isSecondOwner) {
          this.wrong.push(`${method} ${url}: ${answer.body} after ${JSON.stringify(newest)}`);
        }
        if (stamp.epoch >= newest.epoch) this.#newest.set(key, stamp);
        if (method === "POST") this.acknowledgedPosts.push(path);
        this.#servedBy.set(caller, stamp.name);
      } else this.failed.push({ ...answer, method, url });
      await delay(Math.random() * 60);
    }
  }
}

export interface Streams {
  /** The first event and the first message. */
  readonly first: readonly Stamp[];
  /** How each of the two has ended so far. */
  readonly ends: { events?: "ended" | "broken"; socket?: number };
}

/** Opens server-sent events and a WebSocket for one key, and hears from the service on both. */
export async function openStreams(front: string, key: string): Promise<Streams> {
  const ends: Streams["ends"] = {};
  const events = await responseOf(http.get(`${front}/tenants/${key}/events`, { agent: false }));
  if (events.statusCode !== 200) throw new Error(await text(events));
  events.on("close", () => (ends.events = events.complete ? "ended" : "broken"));
  const lines = createInterface(events).on("error", () => {});
  const event = String(await once(lines, "line")).replace("data: ", "");

  const socket = new WebSocket(`${front}/tenants/${key}/socket`);
  socket.on("close", (code) => (ends.socket = code));
  await once(socket, "open");
  socket.send("hello");
  const message = String((await once(socket, "message"))[0]);
  return { first: [event, message].map((json) => JSON.parse(json) as Stamp), ends };
}
