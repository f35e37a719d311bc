// The manual's command lines that do not start `cadastre`. Most need root, another system or half
// an hour, so each kind names the test that comes nearest to running it.

import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { filesUnder } from "../../tidy/source.ts";
import { documentedLines } from "./lines.ts";

const NEAREST: readonly (readonly [RegExp, string])[] = [
  [/^npm run sim /, "docs/commands/simulations"],
  [/^npm run bench |^node .* test\/bench\//, "integration/bench/every-scenario"],
  [/^(\w+=\d+ )?npm (test|run fix|run check)/, "cli/bootstrap"],
  [/^HISTORY=".*" npm test /, "directory/server/lineage/histories/quick"],
  [/test\/compat\/replay\//, "compat/replay/replay"],
  [/^LEDGER_SEED=\d+ npm run verify/, "integration/state-ledger/ledger"],
  [/^npm run verify/, "tiers/selection"],
  [/^npm install /, "integration/api/install"],
  [/^docker /, "integration/deploy/compose"],
  [/^helm /, "integration/deploy/helm"],
  [/(^|\|\| )(useradd|install|cp|systemctl) /, "integration/deploy/systemd"],
  [/\| sha256sum /, "integration/security/planted-secrets"],
  [/^curl /, "integration/http/documented"],
  [/^haproxy /, "integration/routing-tier/stock-proxies"],
  [/^python3 tier\.py /, "integration/routing-tier/python-tier"],
  [/^grpcurl /, "integration/foreign/reflection"],
  [/\| psql /, "integration/postgres/documented"],
  [/^node .* test\/sim\/week\/main\.ts/, "sim/week/week"],
  [/^protoc |^python3 node\.py |^node client\.mjs /, "integration/foreign/python-node"],
  [/^python3 agent\.py |^node \.\.\/python-node\//, "integration/foreign/redis/operations"],
  [/^go |^\.\/go-node /, "integration/foreign/go-node"],
  [/^redis-cli /, "cli/importers/redis-cluster"],
  [/^cockroach /, "cli/importers/cockroach-ranges"],
];

const lines = documentedLines("otherProgram");

test("every other program's command line has a nearest test", () => {
  const present = NEAREST.filter(([, name]) =>
    existsSync(new URL(`../../${name}.test.ts`, import.meta.url)),
  );
  expect(lines.filter(({ text }) => !present.some(([kind]) => kind.test(text)))).toEqual([]);
});

test("every path that the manual passes to npm test selects a test", () => {
  const files = filesUnder(fileURLToPath(new URL("../../..", import.meta.url)), "test");
  const filters = lines.flatMap(({ text }) => text.match(/(?<=npm test .*)test\/\S+/g) ?? []);
  expect(filters.length).toBeGreaterThan(0);
  expect(filters.filter((filter) => !files.some((file) => file.startsWith(filter)))).toEqual([]);
});
