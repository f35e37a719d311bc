// Copies of a value in which one field has been replaced by an extreme of its type.

const NUMBERS = [
  0,
  1,
  2,
  2 ** 31,
  2 ** 32 - 1,
  2 ** 32,
  2 ** 44,
  2 ** 48 - 1,
  2 ** 52,
  2 ** 53 - 1,
];
const TEXTS = ["", "other", "-", "0", "é\n\0", "9".repeat(17), "x".repeat(128), "x".repeat(5_000)];
const BYTES = [0, 1, 9, 4_096, 4_097].map((length) => new Uint8Array(length).fill(0xff));

export function* extremesOf<T>(value: T, path = ""): Generator<[what: string, changed: T]> {
  for (const other of replacements(value)) yield [`${path} = ${shown(other)}`, other as T];
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return;
  for (const [name, field] of Object.entries<unknown>(value as never)) {
    for (const [what, changed] of extremesOf(field, `${path}.${name}`)) {
      const copy = Array.isArray(value)
        ? value.with(+name, changed)
        : { ...value, [name]: changed };
      yield [what, copy as T];
    }
  }
}

function replacements(value: unknown): readonly unknown[] {
  if (typeof value === "number")
    return [...NUMBERS, value - 1, value + 1].filter(
      (one) => Number.isSafeInteger(one) && one >= 0,
    );
  if (typeof value === "string") return TEXTS;
  if (typeof value === "boolean") return [!value];
  if (value instanceof Uint8Array) return BYTES;
  if (!Array.isArray(value) || value.length === 0) return [];
  const list: readonly unknown[] = value;
  return [[], [...list, ...list], list.toReversed(), Array.from({ length: 300 }, () => list[0])];
}

function shown(value: unknown): string {
  const isLong = typeof value === "object" || JSON.stringify(value).length > 20;
  return isLong ? `${(value as string).length} items` : JSON.stringify(value);
}
