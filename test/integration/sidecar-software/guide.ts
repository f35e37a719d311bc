// The tables of the sidecar's guide, so that tests run the flags that a reader is told to give.
import { readFileSync } from "node:fs";
import path from "node:path";
import { ROOT } from "../../kit/processes/builds.ts";

const GUIDE = "docs/build/http-services.md";

export interface GuideRow {
  readonly service: string;
  /** The second cell's words, up to the service's command. */
  readonly flags: readonly string[];
  readonly remark: string;
}

export function rowsUnder(heading: string): GuideRow[] {
  const sections = readFileSync(path.join(ROOT, GUIDE), "utf8").split(/^## /m);
  const lines = sections.find((text) => text.startsWith(`${heading}\n`))?.match(/^\|.*/gm);
  if (!lines) throw new Error(`${GUIDE} has no table under "${heading}"`);
  return lines.slice(2).map((line) => {
    const [, service = "", words = "", remark = ""] = line.split("|").map((cell) => cell.trim());
    return { service, flags: words.replaceAll(/`| -- .*/g, "").split(" "), remark };
  });
}

export function flagsFor(software: string): readonly string[] {
  const row = rowsUnder("Common software").find(({ service }) => service === software);
  if (row === undefined) throw new Error(`${GUIDE} has no row for ${software}`);
  return row.flags;
}
