/**
 * The responses that a sidecar sends in its service's place: one from a receipt, and the error for
 * changes that it could not commit.
 */

import { STATUS_CODES } from "node:http";
import type { ResponseHead } from "../../../library/http-client/response-head.ts";
import { receiptToResponse } from "../../../library/http/response.ts";
import { answerHeaders, pairsOf } from "../../../library/proxy/headers.ts";

export interface WholeResponse {
  readonly head: ResponseHead;
  readonly body: Buffer;
}

/** What a receipt holds. A `node.http` of the same keyspace can answer from it too. */
export interface StoredResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string[]>>;
  readonly body: Uint8Array;
  /** That of the request, if its caller chose the operation id. */
  readonly bodyDigest?: string | undefined;
}

export function toStored({ body, head }: WholeResponse, bodyDigest?: string): StoredResponse {
  const headers = new Map<string, string[]>();
  for (const [given, value] of pairsOf(answerHeaders(head))) {
    const name = given.toLowerCase();
    headers.set(name, [...(headers.get(name) ?? []), value]);
  }
  return { status: head.statusCode, headers: Object.fromEntries(headers), body, bodyDigest };
}

export function fromStored(result: unknown): WholeResponse {
  const { body, headers, status } = receiptToResponse(result);
  const pairs = Object.entries(headers).flatMap(([name, values]) =>
    [values].flat().flatMap((value) => [name, String(value)]),
  );
  return responseOf(status, pairs, Buffer.from(body as Uint8Array));
}

/** The service has run, so only it knows whether the request has had other effects. */
export function uncommitted(cause: string, why: string): WholeResponse {
  const message = `nothing of the key's state was changed: ${why}`;
  const body = JSON.stringify({ error: { reason: "INVALID", message, metadata: { cause } } });
  const headers = {
    "content-type": "application/json",
    "cadastre-reason": "INVALID",
    "cadastre-outcome": "unknown",
  };
  return responseOf(502, Object.entries(headers).flat(), Buffer.from(`${body}\n`));
}

function responseOf(statusCode: number, rawHeaders: string[], body: Buffer): WholeResponse {
  const headers = statusCode === 204 ? {} : { "content-length": String(body.length) };
  const statusMessage = STATUS_CODES[statusCode] ?? "";
  return { head: { statusCode, statusMessage, headers, rawHeaders }, body };
}
