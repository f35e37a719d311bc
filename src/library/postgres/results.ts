/**
 * Stored results of operations. They are JSON, in which the other types that `pg` puts in rows
 * become strings of a NUL, a letter for the type, and the value. The empty text is `undefined`.
 */

const RESULT_BYTES_MAX = 1024 * 1024;
const TOO_LARGE = "the result exceeds 1 MiB; return less";
/** The code with which the database reports it. */
const LIMIT_EXCEEDED = "54000";

const TAG = "\0";
const READERS: Readonly<Record<string, (text: string) => unknown>> = {
  b: (text) => Buffer.from(text, "base64"),
  d: (text) => new Date(Number(text)),
  i: BigInt,
  n: Number,
  s: String,
};

/**
 * The database checks the exact size. We stop as soon as a result is sure to be too large, because
 * encoding all of it could block the event loop for longer than a lease.
 */
export function resultToText(result: unknown): string {
  let leastBytes = 0;
  const count = (bytes: number): void => {
    leastBytes += bytes;
    if (leastBytes > RESULT_BYTES_MAX)
      throw Object.assign(new RangeError(TOO_LARGE), { code: LIMIT_EXCEEDED });
  };
  // A Buffer is counted through its holder, because `toJSON` expands it before the replacer runs.
  const countBuffers = (values: readonly unknown[]): void => {
    for (const value of values) if (value instanceof Uint8Array) count(value.length);
  };
  countBuffers([result]);
  const text = JSON.stringify(result, function (this: Record<string, unknown>, key, given) {
    const value = replace.call(this, key, given);
    if (typeof value === "object" && value !== null) {
      count(1);
      countBuffers(Array.isArray(value) ? value : Object.values(value));
    } else if (typeof given === "string") count(String(value).length);
    else if (given === null || typeof given === "number" || typeof given === "boolean") count(1);
    return value;
  }) as string | undefined;
  return text ?? "";
}

export function textToResult(text: string): unknown {
  if (text === "") return undefined;
  return JSON.parse(text, (_key, value: unknown) => {
    if (typeof value !== "string" || !value.startsWith(TAG)) return value;
    return READERS[value.charAt(1)]?.(value.slice(2)) ?? value;
  });
}

function replace(this: Record<string, unknown>, key: string, value: unknown): unknown {
  // `value` has already been through `toJSON`.
  const original = this[key];
  if (original instanceof Uint8Array) return `${TAG}b${Buffer.from(original).toString("base64")}`;
  if (original instanceof Date) return `${TAG}d${original.getTime()}`;
  if (typeof original === "bigint") return `${TAG}i${original}`;
  if (typeof value === "number" && !Number.isFinite(value)) return `${TAG}n${value}`;
  if (typeof value === "string" && value.startsWith(TAG)) return `${TAG}s${value}`;
  if (value instanceof Map || value instanceof Set) {
    throw new TypeError("a Map or Set cannot be stored as a result; return an object or an array");
  }
  return value;
}
