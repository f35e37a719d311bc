// Sizes and rates as people type and read them: 500GB, 1.5GiB, 250MB/s.
// Units are bytes only, so that a rate in bits is never mistaken for one in bytes.
import { InvalidArgumentError } from "commander";

const PREFIXES = ["", "k", "M", "G", "T", "P"] as const;
const SIZE = /^(\d{1,16}(?:\.\d{1,9})?) ?(?:([kKMGTP])(i?))?B$/;

/** kB to PB are powers of 1,000, and KiB to PiB powers of 1,024. */
export function parseSize(text: string): number {
  const bytes = bytesOf(text);
  if (bytes !== undefined) return bytes;
  throw new InvalidArgumentError("Give a size up to 9PB with its unit, such as 500GB or 64MiB.");
}

/** In bytes per second. */
export function parseRate(text: string): number {
  const bytes = bytesOf(text.replace(/\/s$/, ""));
  if (bytes !== undefined) return bytes;
  throw new InvalidArgumentError("Give a rate in bytes with its unit, for example 250MB/s.");
}

export function parsePositiveRate(text: string): number {
  const rate = parseRate(text);
  if (rate > 0) return rate;
  throw new InvalidArgumentError("Give a rate above zero, for example 250MB/s.");
}

function bytesOf(text: string): number | undefined {
  const [, amount, prefix = "", binary] = SIZE.exec(text === "0" ? "0B" : text) ?? [];
  const power = PREFIXES.findIndex((one) => one.toUpperCase() === prefix.toUpperCase());
  const bytes = Math.round(Number(amount) * (binary === "i" ? 1_024 : 1_000) ** power);
  return Number.isSafeInteger(bytes) ? bytes : undefined;
}

export function sizeText(bytes: number): string {
  const power = PREFIXES.findLastIndex((_, at) => at === 0 || bytes >= 1_000 ** at);
  return `${Math.floor((10 * bytes) / 1_000 ** power) / 10}${PREFIXES[power]}B`;
}
