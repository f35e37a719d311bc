// Seeded damage to bytes, for the parsers that we wrote. DAMAGE_RUNS=100000 runs the long form, and
// a failure prints the seed that DAMAGE_SEED repeats.
import { type Bytes, concatBytes } from "../../../src/common/base/bytes.ts";
import { Prng } from "../../../src/common/base/prng.ts";

const RUNS = Number(process.env["DAMAGE_RUNS"] ?? 1_000);
const ONLY_SEED = process.env["DAMAGE_SEED"];
/** Lengths and counts at their extremes, in varints and in fixed words. */
const EXTREMES = [
  [0],
  [0x7f],
  [0x80],
  [0xff, 0xff, 0xff, 0xff],
  [...Array<number>(9).fill(0xff), 1],
];

export const DAMAGE_TIMEOUT_MS: number = 20_000 + 20 * RUNS;

export async function forEachSeed(run: (prng: Prng) => Promise<void> | void): Promise<void> {
  const all = Array.from({ length: RUNS }, (_, at) => at + 1);
  for (const seed of ONLY_SEED === undefined ? all : [Number(ONLY_SEED)]) {
    try {
      await run(Prng.fromSeed(seed));
    } catch (cause) {
      throw new Error(`DAMAGE_SEED=${seed}: ${String(cause)}`, { cause });
    }
  }
}

/** One to three accidents. Rarely they cancel out. */
export function damaged(bytes: Bytes, prng: Prng): Bytes {
  let result = bytes;
  for (let count = prng.nextInteger(1, 3); count > 0; count--) result = damagedOnce(result, prng);
  return result;
}

function damagedOnce(bytes: Bytes, prng: Prng): Bytes {
  const at = prng.nextInteger(0, Math.max(0, bytes.length - 1));
  const end = at + prng.nextInteger(1, prng.chance(0.8) ? 4 : 200);
  const put = (part: ArrayLike<number>, to: number): Bytes =>
    concatBytes(bytes.subarray(0, at), Uint8Array.from(part), bytes.subarray(to));
  const accidents = [
    () => put([(bytes[at] ?? 0) ^ (1 << prng.nextInteger(0, 7))], at + 1),
    () => put([(bytes[at] ?? 0) + prng.pick([-1, 1])], at + 1),
    () => put(prng.pick(EXTREMES), at + 1),
    () =>
      put(
        Array.from({ length: end - at }, () => prng.nextInteger(0, 255)),
        end,
      ),
    () => put(new Uint8Array(end - at), end),
    () => put([], end),
    () => put(bytes.subarray(at, end), at),
    () => bytes.slice(0, at),
  ];
  return prng.pick(accidents)();
}

/** The same bytes in pieces of random sizes. */
export function inPieces(bytes: Bytes, prng: Prng): Bytes[] {
  const pieces: Bytes[] = [];
  for (let at = 0; at < bytes.length;) {
    const end = at + prng.nextInteger(0, 700);
    pieces.push(bytes.slice(at, end));
    at = end;
  }
  return pieces;
}
