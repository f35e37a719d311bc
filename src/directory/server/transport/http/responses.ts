/**
 * Writes the responses of the JSON API: one JSON value, an error, or server-sent events.
 */

import { once } from "node:events";
import type { ServerResponse } from "node:http";
import type { Refusal } from "../../../../common/wire/api.ts";
import { reasonRow } from "../../../../common/wire/errors.ts";

const HEADERS = { "cache-control": "no-store", "x-content-type-options": "nosniff" };
/** A reader that takes nothing for so long is disconnected. */
const STALLED_MS = 30_000;
const STREAM_HEADERS = { ...HEADERS, "content-type": "text/event-stream" };
const RECONNECT_MS_MIN = 1_000;

/** An event's id is a resume token in hex. */
export const EVENT_ID: RegExp = /^([0-9a-f]{2})*$/;

export function sendJson(response: ServerResponse, value: unknown, status = 200): void {
  closeIfUnread(response);
  response
    .writeHead(status, { ...HEADERS, "content-type": "application/json; charset=utf-8" })
    .end(`${JSON.stringify(value)}\n`);
}

/** Ends the response. A stream that has begun gets the error as a `failure` event. */
export function sendRefusal(response: ServerResponse, refused: Refusal): void {
  if (response.writableEnded || response.destroyed) return;
  const { reason, message, retryAfterMs } = refused;
  const body = { error: { reason, message } };
  if (response.headersSent) {
    closeIfUnread(response);
    response.end(`event: failure\ndata: ${JSON.stringify(body)}\n\n`);
    return;
  }
  if (retryAfterMs !== undefined) response.setHeader("retry-after", Math.ceil(retryAfterMs / 1e3));
  sendJson(response, body, reasonRow(reason).http);
}

/**
 * Ends a watch. An EventSource gives up for good on any status but 200, so it gets an error that
 * will pass as a stream of one `failure` event, after which it reconnects.
 */
export function refuseWatch(response: ServerResponse, refused: Refusal): void {
  const { headers, method } = response.req;
  const isEventSource = method === "GET" && headers.accept?.includes("text/event-stream") === true;
  const willPass = [429, 503].includes(reasonRow(refused.reason).http);
  if (isEventSource && willPass && !response.headersSent && !response.destroyed) {
    const retryMs = Math.ceil(Math.max(RECONNECT_MS_MIN, refused.retryAfterMs ?? 0));
    // A client may forget its position if the first event of a stream has no id.
    const lastId = String(headers["last-event-id"] ?? "");
    const id = lastId !== "" && EVENT_ID.test(lastId) ? `id: ${lastId}\n` : "";
    response.writeHead(200, STREAM_HEADERS).write(`retry: ${retryMs}\n${id}`);
  }
  sendRefusal(response, refused);
}

/** Answers HEAD for a watch that would have begun. */
export function sendStreamHead(response: ServerResponse): void {
  response.writeHead(200, STREAM_HEADERS).end();
}

/** Resolves when the socket has room again, so a slow reader holds at most one more event. */
export async function sendEvent(
  response: ServerResponse,
  event: { readonly id: string | undefined; readonly data: unknown },
  signal: AbortSignal,
): Promise<void> {
  if (!response.headersSent) response.writeHead(200, STREAM_HEADERS);
  const id = event.id === undefined ? "" : `id: ${event.id}\n`;
  if (response.write(`${id}data: ${JSON.stringify(event.data)}\n\n`)) return;
  const stalled = setTimeout(() => response.destroy(), STALLED_MS);
  // It rejects only when the stream has ended, which the caller sees by the signal.
  await once(response, "drain", { signal }).catch(() => {});
  clearTimeout(stalled);
}

/** Closing the socket frees what a reader has left unread. */
function closeIfUnread(response: ServerResponse): void {
  const stalled = setTimeout(() => response.destroy(), STALLED_MS).unref();
  response.once("close", () => clearTimeout(stalled));
}
