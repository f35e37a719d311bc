/**
 * The port on loopback through which a service uses its keys' state (law 60). Each request gets a
 * URL of its own, which nobody can guess, and which ends with the head of the service's response.
 */

import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { bytesToUtf8 } from "../../../common/base/bytes.ts";
import { collectBody } from "../../../library/http/answer.ts";
import { VALUE_BYTES_MAX, valueTooLarge } from "../../../library/node/state/limits.ts";
import type { OpenState } from "../../../library/node/state/states.ts";
import { Rejection } from "../../../library/request/context.ts";
import { toError } from "../../../library/request/errors.ts";
import type { KeyState, ListOptions } from "../../../library/request/key-state.ts";

const TOKEN_CHARS = 36;
const ROW_PATH = "/rows/";
const LIST_PARAMETERS: ReadonlySet<string> = new Set(["prefix", "after", "limit"]);
const CALLS =
  "use GET, PUT or DELETE on URL/rows/NAME, GET on URL/rows, or PUT or DELETE on URL/alarm";
const ENDED =
  "this URL has ended with its request; finish every call to it before the response begins";

/** A call that is answered with a status of its own. */
class CallError extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

/** One request's URL. */
export class Grant {
  readonly token: string = randomUUID();
  readonly open: OpenState;
  /** The writes whose bodies are still on their way. */
  pendingCount = 0;
  /** Why a call has failed. Many HTTP clients hide that, so nothing may be committed afterwards. */
  failure: string | undefined;

  constructor(open: OpenState) {
    this.open = open;
  }
}

export class StatePort {
  readonly #grants = new Map<string, Grant>();
  // A service's idle connection is never closed under a call that it is just sending.
  readonly #server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
    this.#answer(request, response).catch((error: unknown) => refuse(response, error));
  });
  readonly #onLateWrite: () => void;
  #origin = "";

  constructor(onLateWrite: () => void) {
    this.#onLateWrite = onLateWrite;
  }

  async listen(): Promise<void> {
    await once(this.#server.listen(0, "127.0.0.1"), "listening");
    this.#origin = `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}/`;
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }

  /** Lets the URL work until `end`, and returns the headers that tell the service of it. */
  begin(grant: Grant, version: string): Record<string, string> {
    this.#grants.set(grant.token, grant);
    return {
      "cadastre-state": this.#origin + grant.token,
      "cadastre-version": version,
      "cadastre-next-version": grant.open.nextVersion,
    };
  }

  /** Further calls do nothing. */
  end(grant: Grant): void {
    if (this.#grants.delete(grant.token) && grant.pendingCount > 0)
      grant.failure ??= "the response began before a write to the state had ended";
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method, url = "" } = request;
    const grant = this.#grants.get(url.slice(1, 1 + TOKEN_CHARS));
    const isRead = method === "GET";
    if (grant === undefined && !isRead) this.#onLateWrite();
    if (grant === undefined) throw new CallError(410, ENDED);
    const target = url.slice(1 + TOKEN_CHARS);
    try {
      if (isRead) await read(grant.open.state, target, response);
      else await this.#write(grant, `${method} ${target}`, request, response);
    } catch (error) {
      grant.failure ??= toError(error).message;
      throw error;
    }
  }

  async #write(
    grant: Grant,
    call: string,
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> {
    grant.pendingCount++;
    const body = await bodyOf(request);
    grant.pendingCount--;
    if (!this.#grants.has(grant.token)) throw new CallError(410, ENDED);
    if (grant.open.isReadOnly)
      throw new CallError(403, "a GET or HEAD request cannot write; use another method for it");
    write(grant.open.state, call, body);
    response.writeHead(204).end();
  }
}

async function read(state: KeyState, target: string, response: ServerResponse): Promise<void> {
  if (target.startsWith(ROW_PATH)) {
    const value = await state.get(rowIn(target));
    return send(response, value ? 200 : 404, "application/octet-stream", value ?? "");
  }
  if (!/^\/rows(?:\?|$)/.test(target)) throw noSuchCall();
  const { next = null, rows } = await state.list(listOptionsIn(target));
  const shown = rows.map(({ name, value }) => {
    return { name, utf8: bytesToUtf8(value) ?? null, base64: value.toString("base64") };
  });
  send(response, 200, "application/json", JSON.stringify({ rows: shown, next }));
}

function write(state: KeyState, call: string, body: Buffer): void {
  if (call.startsWith(`PUT ${ROW_PATH}`)) state.put(rowIn(call), body);
  else if (call.startsWith(`DELETE ${ROW_PATH}`)) state.delete(rowIn(call));
  else if (call === "PUT /alarm") state.setAlarm(numberIn(body.toString()));
  else if (call === "DELETE /alarm") state.deleteAlarm();
  else throw noSuchCall();
}

function rowIn(target: string): string {
  const name = target.slice(target.indexOf(ROW_PATH) + ROW_PATH.length);
  // An unescaped "?" or "#" would silently name another row in the next client.
  if (/[^!-~]|[?#]/.test(name)) throw badEscape();
  return decoded(name);
}

function listOptionsIn(target: string): ListOptions {
  // URLSearchParams would replace what is not UTF-8.
  decoded(target);
  const given = new URLSearchParams(target.slice("/rows".length));
  if (![...given.keys()].every((name) => LIST_PARAMETERS.has(name)))
    throw new CallError(400, "the list has an unknown parameter; use prefix, after and limit");
  const { after, limit, prefix } = Object.fromEntries(given);
  return { prefix, after, limit: limit === undefined ? undefined : numberIn(limit) };
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw badEscape();
  }
}

/** `Number` would take an empty text for 0. */
function numberIn(text: string): number {
  return text.trim() === "" ? NaN : Number(text);
}

function bodyOf(request: IncomingMessage): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const onBody = (body: Buffer | undefined): void =>
      body ? resolve(body) : reject(new CallError(413, valueTooLarge().message));
    collectBody(request, VALUE_BYTES_MAX, onBody, reject);
  });
}

/** Not 404, which says that a row does not exist. */
function noSuchCall(): CallError {
  return new CallError(400, `there is no such call; ${CALLS}`);
}

function badEscape(): CallError {
  return new CallError(400, "a name in the URL is not percent-encoded UTF-8; encode it");
}

/** Whatever is not the service's mistake is a fault of the store, or the end of the request. */
function refuse(response: ServerResponse, thrown: unknown): void {
  const isInvalid = thrown instanceof Rejection && thrown.refusal.reason === "INVALID";
  const status = thrown instanceof CallError ? thrown.status : isInvalid ? 400 : 503;
  const error = {
    reason: status < 500 ? "INVALID" : "TRANSIENT",
    message: toError(thrown).message,
  };
  send(response, status, "application/json", JSON.stringify({ error }));
}

function send(response: ServerResponse, status: number, type: string, body: Buffer | string): void {
  const headers = ["content-type", type, "content-length", String(Buffer.byteLength(body))];
  response.writeHead(status, headers).end(body);
}
