/**
 * Encodes response headers as plain literals (RFC 7541 §6.2.2). Such a block depends on no
 * connection's table, so a response that is encoded once can be sent to every client.
 */

import type { OutgoingHttpHeaders } from "node:http2";

/** The index of `:status: 200` in the static table. */
const STATUS_OK = "\x88";

/** The status is 200 unless `:status` says otherwise. */
export function encodeHeaders({ ":status": status = 200, ...rest }: OutgoingHttpHeaders): Buffer {
  const first = status === 200 ? STATUS_OK : literals({ ":status": status });
  return Buffer.from(first + literals(rest), "latin1");
}

export function encodeTrailers(trailers: OutgoingHttpHeaders): Buffer {
  return Buffer.from(literals(trailers), "latin1");
}

function literals(headers: OutgoingHttpHeaders): string {
  let block = "";
  for (const [name, values = []] of Object.entries(headers)) {
    for (const value of Array.isArray(values) ? values : [values]) {
      block += `\0${withLength(name)}${withLength(String(value))}`;
    }
  }
  return block;
}

function withLength(text: string): string {
  if (text.length < 0x7f) return String.fromCharCode(text.length) + text;
  const bytes = [0x7f];
  let rest = text.length - 0x7f;
  for (; rest >= 0x80; rest >>= 7) bytes.push(0x80 | (rest & 0x7f));
  return String.fromCharCode(...bytes, rest) + text;
}
