/**
 * Stored results of operations. They are JSON, in which the other types that `pg` puts in rows
 * become strings of a NUL, a letter for the type, and the value. The empty text is `undefined`.
 */

const TAG = "\0";
const READERS: Readonly<Record<string, (text: string) => unknown>> = {
  b: (text) => Buffer.from(text, "base64"),
  d: (text) => new Date(Number(text)),
  i: BigInt,
  n: Number,
  s: String,
};

export function resultToText(result: unknown): string {
  return (JSON.stringify(result, replace) as string | undefined) ?? "";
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
