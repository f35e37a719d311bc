// The pages of the manual, by their paths below docs/.

import { readdirSync, readFileSync } from "node:fs";

const DOCS = new URL("../../docs/", import.meta.url);

function pagesIn(folders: readonly string[]): string[] {
  return folders.flatMap((folder) =>
    readdirSync(new URL(folder, DOCS))
      .filter((name) => name.endsWith(".md"))
      .map((name) => `${folder}/${name}`),
  );
}

export const GUIDES: readonly string[] = pagesIn(["start", "build", "operate"]);
export const PAGES: readonly string[] = [...GUIDES, ...pagesIn(["reference", "internals"])];

/** test/integration/tour types the `console` blocks of these pages into a shell. */
export const TOURED_GUIDES: readonly string[] = [
  "build/http-services.md",
  "build/replicated-data.md",
  "build/state.md",
  "build/workers.md",
  "reference/keys.md",
];

export function readPage(page: string): string {
  return readFileSync(new URL(page, DOCS), "utf8");
}
