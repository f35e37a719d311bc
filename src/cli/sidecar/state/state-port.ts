/**
 * The port on loopback through which a service uses its keys' state (law 60). Each request gets a
 * URL of its own, which nobody can guess. It works until the service's response begins, and a call
 * that fails before that response has ended fails the whole request (decision 0148).
 */

import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import type { Duplex } from "node:stream";
import { collectBody } from "../../../library/http/answer.ts";
import { VALUE_BYTES_MAX, valueTooLarge } from "../../../library/node/state/limits.ts";
import type { OpenState } from "../../../library/node/state/states.ts";
import { Rejection } from "../../../library/request/context.ts";
import { toError } from "../../../library/request/errors.ts";
import { LOOPBACK } from "../child/ports.ts";
import { refuse } from "../refuse.ts";
import { type CallAnswer, CallError, read, URL_END, write } from "./state-calls.ts";

const TOKEN = /[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}/;
const TOKENS = new RegExp(TOKEN, "g");
/** So much of a call is enough for its method and its token. */
const START_BYTES = 100;
const ENDED =
  "this URL has ended with its request; finish every call to it before the response begins";
const LATE = "the service used its state after its response had begun; finish every call first";

/** One request's URL. */
export class Grant {
  readonly token: string = randomUUID();
  readonly open: OpenState;
  /** The writes whose bodies are still on their way. */
  pendingCount = 0;
  /** Why a call has failed. Many HTTP clients hide that, so nothing may be committed afterwards. */
  failure: string | undefined;
  /** Called for the first failure. */
  onFailure: ((why: string) => void) | undefined;
  hasCall = false;
  readonly #diversion: () => Error | undefined;
  #hasResponse = false;

  constructor(open: OpenState, diversion: () => Error | undefined) {
    this.open = open;
    this.#diversion = diversion;
  }

  get hasResponse(): boolean {
    return this.#hasResponse;
  }

  /** The service's response has begun, so every further call fails. */
  onResponse(): void {
    this.#hasResponse = true;
    if (this.pendingCount > 0) this.fail(LATE);
    const diversion = this.hasCall ? undefined : this.#diversion();
    if (diversion !== undefined) this.fail(diversion.message);
  }

  fail(why: string): void {
    if (this.failure !== undefined) return;
    this.failure = why;
    this.onFailure?.(why);
  }
}

export interface StatePortOptions {
  readonly onLateWrite: () => void;
  /** Why the present service's calls may not reach the port. Asked when a request has made none. */
  readonly diversion: () => Error | undefined;
}

/** The first bytes of a connection's calls, which name the request if Node cannot parse a call. */
interface CallStarts {
  present: string;
  previous: string;
}

export class StatePort {
  readonly #grants = new Map<string, Grant>();
  readonly #starts = new WeakMap<Duplex, CallStarts>();
  // A service's idle connection is never closed under a call that it is just sending.
  readonly #server = createServer({ keepAliveTimeout: 0, requireHostHeader: false });
  readonly #options: StatePortOptions;
  #origin = "";

  constructor(options: StatePortOptions) {
    this.#options = options;
    const onCall = (request: IncomingMessage, response: ServerResponse): void =>
      this.#onCall(request, response);
    this.#server.on("connection", (socket) => this.#noteStarts(socket));
    // Without a listener, Node would refuse an unknown Expect header behind our back.
    this.#server.on("request", onCall).on("checkExpectation", onCall);
    this.#server.on("clientError", (error, socket) => this.#onUnparsed(error, socket));
  }

  async listen(): Promise<void> {
    await once(this.#server.listen(0, LOOPBACK), "listening");
    this.#origin = `http://${LOOPBACK}:${(this.#server.address() as AddressInfo).port}/`;
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }

  grantFor(open: OpenState): Grant {
    return new Grant(open, this.#options.diversion);
  }

  /** Makes the URL known until `end`, and returns the headers that tell the service of it. */
  begin(grant: Grant, version: string): Record<string, string> {
    this.#grants.set(grant.token, grant);
    return {
      "cadastre-state": this.#origin + grant.token + URL_END,
      "cadastre-version": version,
      "cadastre-next-version": grant.open.nextVersion,
    };
  }

  /** The service's response has ended, or was cut. Further calls do nothing. */
  end(grant: Grant): void {
    this.#grants.delete(grant.token);
    grant.onFailure = undefined;
  }

  #noteStarts(socket: Duplex): void {
    const starts = { present: "", previous: "" };
    this.#starts.set(socket, starts);
    socket.prependListener("data", (chunk: Buffer) => {
      starts.present += chunk.toString("latin1", 0, START_BYTES - starts.present.length);
    });
  }

  #onCall(request: IncomingMessage, response: ServerResponse): void {
    const { socket, url = "" } = request;
    request.once("close", () => this.#onCallEnded(socket));
    const found = TOKEN.exec(url);
    const grant = this.#grants.get(found?.[0] ?? "");
    const target = url.slice((found?.index ?? 0) + (grant?.token.length ?? 0));
    this.#answer(grant, target, request).then(
      (answer) => send(response, answer),
      (error: unknown) => {
        grant?.fail(toError(error).message);
        send(response, answerFor(error));
      },
    );
  }

  #onCallEnded(socket: Duplex): void {
    const starts = this.#starts.get(socket);
    if (starts === undefined) return;
    starts.previous = starts.present;
    starts.present = "";
  }

  /** undefined: the call was a write, and has succeeded. */
  async #answer(
    grant: Grant | undefined,
    target: string,
    request: IncomingMessage,
  ): Promise<CallAnswer | undefined> {
    const { method = "" } = request;
    if (grant === undefined || grant.hasResponse) {
      if (method !== "GET") this.#options.onLateWrite();
      throw new CallError(410, grant === undefined ? ENDED : LATE);
    }
    grant.hasCall = true;
    if (method === "GET") return await read(grant.open.state, target);
    grant.pendingCount++;
    const body = await bodyOf(request);
    if (grant.hasResponse || !this.#grants.has(grant.token)) throw new CallError(410, ENDED);
    if (grant.open.isReadOnly)
      throw new CallError(403, "a GET or HEAD request cannot write; use another method for it");
    write(grant.open.state, method, target, body);
    grant.pendingCount--;
    return undefined;
  }

  #onUnparsed(error: NodeJS.ErrnoException & { rawPacket?: Buffer }, socket: Duplex): void {
    // The parser repeats its error for each further chunk, while the service reads our answer.
    if (socket.writableEnded) return;
    const { code = "", rawPacket } = error;
    const isParserError = code.startsWith("HPE_");
    const { present = "", previous = "" } = this.#starts.get(socket) ?? {};
    const seen = `${present} ${rawPacket?.toString("latin1") ?? ""}`;
    // Bytes without a token are the rest of a body that was longer than its stated length.
    const tokens = seen.match(TOKENS) ?? (isParserError ? previous.match(TOKENS) : null) ?? [];
    const remedy = "percent-encode each name, and state a body's length in bytes";
    const message = `a call to the state URL is not valid HTTP (${code}); ${remedy}`;
    for (const token of tokens) this.#grants.get(token)?.fail(message);
    if (isParserError && socket.writable) refuse(socket, 400, { reason: "INVALID", message });
    else socket.destroy();
  }
}

function bodyOf(request: IncomingMessage): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const onBody = (body: Buffer | undefined): void =>
      body ? resolve(body) : reject(new CallError(413, valueTooLarge().message));
    collectBody(request, VALUE_BYTES_MAX, onBody, reject);
  });
}

/** Whatever is not the service's mistake is a fault of the store, or the end of the request. */
function answerFor(thrown: unknown): CallAnswer {
  const isInvalid = thrown instanceof Rejection && thrown.refusal.reason === "INVALID";
  const status = thrown instanceof CallError ? thrown.status : isInvalid ? 400 : 503;
  const error = {
    reason: status < 500 ? "INVALID" : "TRANSIENT",
    message: toError(thrown).message,
  };
  return { status, type: "application/json", body: JSON.stringify({ error }) };
}

function send(response: ServerResponse, answer: CallAnswer | undefined): void {
  if (answer === undefined) return void response.writeHead(204).end();
  const { body, status, type } = answer;
  const headers = ["content-type", type, "content-length", String(Buffer.byteLength(body))];
  response.writeHead(status, headers).end(body);
}
