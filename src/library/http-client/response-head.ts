/**
 * The status and headers of a response, in the form that `node:http` gives them.
 */

import type { IncomingHttpHeaders } from "node:http";

export interface ResponseHead {
  readonly statusCode: number;
  readonly statusMessage: string;
  readonly headers: IncomingHttpHeaders;
  readonly rawHeaders: readonly string[];
}

/** Node keeps only the first value of these headers. */
const SINGLE_VALUED: ReadonlySet<string> = new Set(
  (
    "age authorization content-length content-type etag expires from host if-modified-since " +
    "if-unmodified-since last-modified location max-forwards proxy-authorization referer " +
    "retry-after server user-agent"
  ).split(" "),
);
const NOT_ASCII = /[^\t -~]/;
const [TAB, SPACE] = [0x09, 0x20];

/** Takes what undici reports, which has read the status text as UTF-8. */
export class UndiciHead implements ResponseHead {
  readonly statusCode: number;
  readonly statusMessage: string;
  readonly headers: IncomingHttpHeaders;
  readonly #fields: readonly Buffer[];
  #rawHeaders: readonly string[] | undefined;

  constructor(
    statusCode: number,
    statusText: string,
    fields: readonly Buffer[],
    parsed: IncomingHttpHeaders,
  ) {
    this.statusCode = statusCode;
    this.statusMessage = NOT_ASCII.test(statusText)
      ? Buffer.from(statusText).toString("latin1")
      : statusText;
    this.#fields = fields;
    this.headers = isAsInNode(parsed) ? parsed : toHeaders(this.rawHeaders);
  }

  /** Only a proxy needs them. */
  get rawHeaders(): readonly string[] {
    return (this.#rawHeaders ??= fieldsToTexts(this.#fields));
  }
}

/** undici differs from Node in repeated headers, in cookies, and in white space after a value. */
function isAsInNode(parsed: IncomingHttpHeaders): boolean {
  for (const name in parsed) {
    const value = parsed[name];
    if (typeof value !== "string" || name === "set-cookie") return false;
    const last = value.charCodeAt(value.length - 1);
    if (last === SPACE || last === TAB) return false;
  }
  return true;
}

function toHeaders(rawHeaders: readonly string[]): IncomingHttpHeaders {
  const headers: IncomingHttpHeaders = {};
  for (let at = 0; at < rawHeaders.length; at += 2) {
    const name = (rawHeaders[at] as string).toLowerCase();
    const value = rawHeaders[at + 1] ?? "";
    const earlier = headers[name];
    if (name === "set-cookie") (headers[name] ??= []).push(value);
    else if (typeof earlier !== "string") headers[name] = value;
    else if (!SINGLE_VALUED.has(name))
      headers[name] = earlier + (name === "cookie" ? "; " : ", ") + value;
  }
  return headers;
}

/** Decodes names and values, without the white space that may follow a value. */
export function fieldsToTexts(fields: readonly Buffer[]): string[] {
  return fields.map((field) => {
    let end = field.length;
    while (field[end - 1] === SPACE || field[end - 1] === TAB) end--;
    return field.toString("latin1", 0, end);
  });
}
