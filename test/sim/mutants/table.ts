/** MUTANTS.md: each row as the last run that tried it has left it. */

import type { Mutant } from "./mutant.ts";

/** The rows that the table is to have. 41 needs groups that merge. */
const ROWS = Array.from({ length: 58 }, (_, at) => at + 1).filter((id) => id !== 41);

export function unwrittenRows(mutants: readonly Mutant[]): readonly number[] {
  return ROWS.filter((row) => !mutants.some(({ id }) => id === row));
}

/** The whole file, with one row's result replaced. */
export function tableWith(
  former: string,
  mutants: readonly Mutant[],
  result: { readonly id: number; readonly what: string },
): string {
  const lines = former.split("\n");
  const rows = mutants.map(({ id, source, bug }) => {
    const start = `| ${id} | ${source} | ${bug} |`;
    if (id === result.id) return `${start} ${result.what.replaceAll("|", "\\|")} |`;
    return lines.find((line) => line.startsWith(start)) ?? `${start} not run |`;
  });
  return [
    "# Mutants",
    "",
    "Written by `npm run mutants`; each row is as the last run that tried it has left it.",
    "[How to read it](../../docs/internals/testing.md#mutants).",
    "",
    "| row | modelled on | bug | result |",
    "| --- | --- | --- | --- |",
    ...rows,
    "",
    `Rows without a patch: ${unwrittenRows(mutants).join(", ") || "none"}.`,
    "",
  ].join("\n");
}
