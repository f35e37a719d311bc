// The manual's form: guides that open with an example, and pages about today's product.

import { expect, test } from "vitest";
import { GUIDES, PAGES, readPage } from "./pages.ts";

test.each(GUIDES)("%s opens with an example", (page) => {
  const [before = ""] = readPage(page).split("```");
  expect(before.split(/\s+/).length).toBeLessThan(100);
});

test("only the upgrade guide has notes on releases and cluster versions", () => {
  // Those of the first two come from the code. The others name the releases that they compare.
  const exempt = /\/(api|cli|performance|testing|back-up-and-upgrade)\.md$/;
  const note = /(?<![\d.:])0\.[1-9]\.0\b|release\s+0\.\d|cluster\s+version\s+\d/gi;
  const found = PAGES.filter((page) => !exempt.test(page)).flatMap((page) =>
    (readPage(page).match(note) ?? []).map((words) => `${page}: ${words}`),
  );
  expect(found).toEqual([]);
});

test("no user page rests on a law or a decision record, which promise nothing", () => {
  const cited = /\b(?:laws?|decisions?)\s+\d+|\]\([./]*internals\//gi;
  const found = PAGES.filter((page) => !page.startsWith("internals/")).flatMap((page) =>
    (readPage(page).match(cited) ?? []).map((words) => `${page}: ${words}`),
  );
  expect(found).toEqual([]);
});
