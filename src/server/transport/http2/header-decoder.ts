/**
 * Decodes the request headers of one connection (HPACK, RFC 7541), and checks them (RFC 9113 §8.2,
 * §8.3). Every block must pass through here, even one whose stream is refused, because each block
 * can change the table that later ones refer to.
 */

import { decodeHuffman } from "./huffman.ts";
import { CODE, demand, NO_BYTES } from "./protocol.ts";

/** The first value of each header, by name. */
export type RequestHeaders = Record<string, string | undefined>;

/** The limit on a request's headers, both as they are sent and when they are decoded. */
export const HEADER_BYTES_MAX = 65_536;
export const HEADER_FIELDS_MAX = 128;
const TABLE_BYTES_MAX = 4_096;
const FIELD_OVERHEAD_BYTES = 32;

interface Field {
  readonly name: string;
  readonly value: string;
  readonly bytes: number;
  /** A field is checked once, however often the client refers to it. */
  readonly kind: "pseudo" | "regular" | "invalid";
}

const PSEUDO_NAME = /^:(?:authority|method|path|scheme)$/;
const REGULAR_NAME = /^[a-z0-9!#$%&'*+.^_`|~-]{1,256}$/;
const HOP_NAME = /^(?:connection|keep-alive|proxy-connection|transfer-encoding|upgrade)$/;
const INVALID_IN_VALUE = /[^\t -~\x80-\xff]/;

/** Appendix A of RFC 7541. */
const STATIC_TABLE = `:authority; :method=GET; :method=POST; :path=/; :path=/index.html;
  :scheme=http; :scheme=https; :status=200; :status=204; :status=206; :status=304; :status=400;
  :status=404; :status=500; accept-charset; accept-encoding=gzip, deflate; accept-language;
  accept-ranges; accept; access-control-allow-origin; age; allow; authorization; cache-control;
  content-disposition; content-encoding; content-language; content-length; content-location;
  content-range; content-type; cookie; date; etag; expect; expires; from; host; if-match;
  if-modified-since; if-none-match; if-range; if-unmodified-since; last-modified; link; location;
  max-forwards; proxy-authenticate; proxy-authorization; range; referer; refresh; retry-after;
  server; set-cookie; strict-transport-security; transfer-encoding; user-agent; vary; via;
  www-authenticate`
  .split(/;\s+/)
  .map((entry) => entry.split("="))
  .map(([name = "", value = ""]) => fieldOf(name, value));

export class HeaderDecoder {
  /** The dynamic table, oldest field first. */
  readonly #table: Field[] = [];
  #tableBytes = 0;
  #tableBytesMax = TABLE_BYTES_MAX;
  #block = NO_BYTES;
  #at = 0;

  /**
   * Returns the headers, or the code with which to reset their stream. Throws ConnectionError if
   * the block cannot be decoded.
   */
  decode(block: Buffer): RequestHeaders | number {
    this.#block = block;
    this.#at = 0;
    while (((block[this.#at] ?? 0) & 0xe0) === 0x20) this.#resize(this.#integer(0x1f));
    const headers = Object.create(null) as RequestHeaders;
    let code: number | undefined;
    let hasRegular = false;
    for (let count = 1, bytes = 0; this.#at < block.length; count++) {
      const field = this.#field();
      if (code !== undefined) continue;
      const { kind, name } = field;
      bytes += field.bytes;
      if (count > HEADER_FIELDS_MAX || bytes > HEADER_BYTES_MAX) code = CODE.enhanceYourCalm;
      else if (kind === "regular") hasRegular = true;
      else if (kind === "invalid" || hasRegular || name in headers) code = CODE.protocol;
      headers[name] ??= field.value;
    }
    this.#block = NO_BYTES;
    return code ?? headers;
  }

  #field(): Field {
    const first = this.#block[this.#at] ?? 0;
    if (first >= 0x80) return this.#fieldAt(this.#integer(0x7f));
    const isKept = first >= 0x40;
    demand(isKept || first < 0x20, CODE.compression, "a table size must come before all fields");
    const index = this.#integer(isKept ? 0x3f : 0x0f);
    const field = fieldOf(index === 0 ? this.#string() : this.#fieldAt(index).name, this.#string());
    if (isKept) {
      this.#table.push(field);
      this.#tableBytes += field.bytes;
      this.#resize(this.#tableBytesMax);
    }
    return field;
  }

  #fieldAt(index: number): Field {
    const age = index - STATIC_TABLE.length;
    const field = age > 0 ? this.#table[this.#table.length - age] : STATIC_TABLE[index - 1];
    demand(field !== undefined, CODE.compression, "a header's index must be in the table");
    return field;
  }

  #resize(bytesMax: number): void {
    demand(bytesMax <= TABLE_BYTES_MAX, CODE.compression, "the header table must fit into 4 KiB");
    this.#tableBytesMax = bytesMax;
    while (this.#tableBytes > bytesMax) this.#tableBytes -= this.#table.shift()?.bytes ?? 0;
  }

  #string(): string {
    const isHuffman = (this.#block[this.#at] ?? 0) >= 0x80;
    const length = this.#integer(0x7f);
    const start = this.#at;
    const end = (this.#at += length);
    demand(end <= this.#block.length, CODE.compression, "a header must end within its block");
    if (isHuffman) return decodeHuffman(this.#block, start, end);
    return this.#block.toString("latin1", start, end);
  }

  /** Reads an integer that starts in the masked bits of the next byte (§5.1). */
  #integer(mask: number): number {
    let value = this.#byte() & mask;
    if (value < mask) return value;
    for (let shift = 0; ; shift += 7) {
      demand(shift < 28, CODE.compression, "an integer in a header must fit into five bytes");
      const byte = this.#byte();
      value += (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
  }

  #byte(): number {
    const byte = this.#block[this.#at++];
    demand(byte !== undefined, CODE.compression, "a header must end within its block");
    return byte;
  }
}

function fieldOf(name: string, value: string): Field {
  const bytes = name.length + value.length + FIELD_OVERHEAD_BYTES;
  return { name, value, bytes, kind: kindOf(name, value) };
}

function kindOf(name: string, value: string): Field["kind"] {
  if (INVALID_IN_VALUE.test(value)) return "invalid";
  if (!REGULAR_NAME.test(name)) return PSEUDO_NAME.test(name) ? "pseudo" : "invalid";
  const isHop = name === "te" ? value.toLowerCase() !== "trailers" : HOP_NAME.test(name);
  return isHop ? "invalid" : "regular";
}
