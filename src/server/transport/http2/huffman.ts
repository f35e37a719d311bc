/**
 * Decodes the Huffman code of HPACK (RFC 7541 §5.2). The code is canonical: codes of one length are
 * consecutive numbers in the order of their symbols, so the lengths alone define it.
 */

import { CODE, demand } from "./protocol.ts";

/** The length of each byte's code in bits, from appendix B. The end-of-string code is an error. */
const LENGTHS = [
  13, 23, 28, 28, 28, 28, 28, 28, 28, 24, 30, 28, 28, 30, 28, 28, 28, 28, 28, 28, 28, 28, 30, 28,
  28, 28, 28, 28, 28, 28, 28, 28, 6, 10, 10, 12, 13, 6, 8, 11, 10, 10, 8, 11, 8, 6, 6, 6, 5, 5, 5,
  6, 6, 6, 6, 6, 6, 6, 7, 8, 15, 6, 12, 10, 13, 6, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7,
  7, 7, 7, 7, 7, 7, 8, 7, 8, 13, 19, 13, 14, 6, 15, 5, 6, 5, 6, 5, 6, 6, 6, 5, 7, 7, 6, 6, 6, 5, 6,
  7, 6, 5, 5, 6, 7, 7, 7, 7, 7, 15, 11, 14, 13, 28, 20, 22, 20, 20, 22, 22, 22, 23, 22, 23, 23, 23,
  23, 23, 24, 23, 24, 24, 22, 23, 24, 23, 23, 23, 23, 21, 22, 23, 22, 23, 23, 24, 22, 21, 20, 22,
  22, 23, 23, 21, 23, 22, 22, 24, 21, 22, 23, 23, 21, 21, 22, 21, 23, 22, 23, 23, 20, 22, 22, 22,
  23, 22, 22, 23, 26, 26, 20, 19, 22, 23, 22, 25, 26, 26, 26, 27, 27, 26, 24, 25, 19, 21, 26, 27,
  27, 26, 27, 24, 21, 21, 26, 26, 28, 27, 27, 27, 20, 24, 20, 21, 22, 21, 21, 23, 22, 22, 25, 25,
  24, 24, 26, 23, 26, 27, 26, 26, 27, 27, 27, 27, 27, 28, 27, 27, 27, 27, 27, 26,
];
const LENGTH_MIN = 5;
const LENGTH_MAX = 30;

const SYMBOLS_BY_LENGTH = Array.from({ length: LENGTH_MAX + 1 }, (_, length) =>
  [...LENGTHS.keys()].filter((symbol) => LENGTHS[symbol] === length),
);

/** Returns one character for each decoded byte. Throws ConnectionError. */
export function decodeHuffman(bytes: Buffer, start: number, end: number): string {
  const text = Buffer.allocUnsafe(Math.floor((8 * (end - start)) / LENGTH_MIN));
  let textLength = 0;
  let length = 0;
  /** How far the bits read so far lie above the first code of their length. */
  let rank = 0;
  for (let at = start; at < end; at++) {
    const byte = bytes[at] ?? 0;
    for (let shift = 7; shift >= 0; shift--) {
      const symbols = SYMBOLS_BY_LENGTH[++length];
      demand(symbols !== undefined, CODE.compression, "a Huffman code must stand for a byte");
      rank = 2 * rank + ((byte >> shift) & 1);
      if (rank < symbols.length) {
        text[textLength++] = symbols[rank] ?? 0;
        length = rank = 0;
      } else rank -= symbols.length;
    }
  }
  const padding = (1 << length) - 1;
  const isPadded = length < 8 && ((bytes[end - 1] ?? 0) & padding) === padding;
  demand(isPadded, CODE.compression, "a Huffman string must end in at most seven one-bits");
  return text.toString("latin1", 0, textLength);
}
