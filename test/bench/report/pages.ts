/**
 * What `--page` writes from the rows of a run: the table of docs/reference/performance.md, and the
 * README's shorter one. Notes stay out, because that of a failure can hold any text.
 */

import { comparisonText, leadOf, plainFigure } from "./comparison.ts";
import { PAGE_ROWS, type PageRow } from "./layout.ts";
import type { JsonRow } from "./results.ts";
import { runLines, table } from "./tables.ts";

export const PAGE = "docs/reference/performance.md";
export const README = "README.md";

const RESULTS = /(?<=<!-- begin results.* -->\n)[^]*(?=<!-- end results -->)/;
const README_FIGURES = /(?<=\n## Performance\n[^|]*\n)\|[^]*?(?=\n## )/;
const FAILED = "the run failed";

type Files = Readonly<Record<typeof PAGE | typeof README, string>>;

interface Line extends PageRow {
  readonly row: JsonRow;
  readonly lead: number | undefined;
}

/** The new text of each file. Throws if the run lacks a row, so that no loss can drop out. */
export function pagesOf(rows: readonly JsonRow[], read: (file: string) => string): Files {
  const lines = PAGE_ROWS.map((head) => lineOf(head, rows));
  const replaced = (file: string, place: RegExp, text: string): string => {
    if (!place.test(read(file))) throw new Error(`${file} needs a part that matches ${place}`);
    return read(file).replace(place, () => text);
  };
  const results = [...pageTable(lines), "", ...runLines(rows)];
  return {
    [PAGE]: replaced(PAGE, RESULTS, `\n${results.join("\n")}\n\n`),
    [README]: replaced(README, README_FIGURES, `${readmeFigures(lines).join("\n")}\n`),
  };
}

function lineOf(head: PageRow, rows: readonly JsonRow[]): Line {
  const found = rows.find(({ name }) => name === head.name);
  if (found === undefined) throw new Error(`the run lacks ${head.name}: measure with --for-page`);
  const offset = head.offset ?? 0;
  const row: JsonRow = {
    ...found,
    value: found.value === null ? null : found.value + offset,
    spread: found.spread && { min: found.spread.min + offset, max: found.spread.max + offset },
    peer: head.peer === undefined ? null : found.peer,
  };
  return { ...head, row, lead: leadOf(row) };
}

function pageTable(lines: readonly Line[]): string[] {
  const cells = lines.map((line) => {
    const { peer, peerSpread, spread, unit, value } = line.row;
    return [
      line.what,
      value === null ? FAILED : plainFigure(value, unit, spread),
      peer === null ? "" : plainFigure(peer, unit, peerSpread),
      comparisonOf(line),
    ];
  });
  return table(["", "Cadastre", "Peer", "Comparison"], cells);
}

/** The README's rows from the best to the worst, and always the worst row of the whole page. */
function readmeFigures(lines: readonly Line[]): string[] {
  const compared = lines
    .filter(({ isOwnPeer, lead }) => isOwnPeer !== true && lead !== undefined)
    .toSorted((a, b) => (b.lead ?? 1) - (a.lead ?? 1));
  const wins = compared.filter(({ lead = 1 }) => lead > 1);
  // A row that could not be measured is worse than any that could.
  const failed = lines.filter(({ row }) => row.value === null);
  const ranked = [...compared, ...failed];
  const worst = ranked.at(-1);
  const cells = ranked
    .filter((line) => line.isInReadme === true || line === worst)
    .map((line) => [
      line === worst ? `**Worst:** ${line.what}` : line.what,
      line.row.value === null ? FAILED : plainFigure(line.row.value, line.row.unit),
      comparisonOf(line),
    ]);
  return [
    ...table(["", "Cadastre", "Comparison"], cells),
    "",
    `The full table has ${compared.length} such comparisons, and Cadastre wins ${wins.length}.`,
  ];
}

function comparisonOf({ lead, peer }: Line): string {
  return lead === undefined || peer === undefined ? "" : comparisonText(lead, peer);
}
