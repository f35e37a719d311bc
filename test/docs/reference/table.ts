// Markdown for the generated parts of the reference pages.

export function table(head: readonly string[], rows: readonly (readonly string[])[]): string {
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |`;
  return [head, head.map(() => "---"), ...rows].map(line).join("\n");
}

export function list(items: readonly string[]): string {
  return items.map((item) => `- ${item}`).join("\n");
}

export function code(text: string): string {
  return `\`${text}\``;
}

export function count(value: number): string {
  return value.toLocaleString("en-US");
}

export function bytes(value: number): string {
  return inUnits(value, [2 ** 30, "GiB"], [2 ** 20, "MiB"], [2 ** 10, "KiB"], [1, "bytes"]);
}

export function duration(ms: number): string {
  return inUnits(ms, [3_600_000, "h"], [60_000, "min"], [1_000, "s"], [1, "ms"]);
}

function inUnits(value: number, ...units: (readonly [number, string])[]): string {
  const unit = units.find(([size]) => value >= size);
  return unit === undefined ? count(value) : `${count(value / unit[0])} ${unit[1]}`;
}
