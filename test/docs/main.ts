// Rewrites the generated parts of the reference pages. `npm run fix` runs it.

import { readFileSync, writeFileSync } from "node:fs";
import { GENERATED_PAGES, regenerated } from "./reference/pages.ts";

for (const page of GENERATED_PAGES) {
  const file = new URL(`../../${page}`, import.meta.url);
  const before = readFileSync(file, "utf8");
  const after = regenerated(page, before);
  if (after !== before) writeFileSync(file, after);
  process.stdout.write(`${page}: ${after === before ? "up to date" : "rewritten"}\n`);
}
