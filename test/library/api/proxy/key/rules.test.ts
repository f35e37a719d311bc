// Which key sources count as the same rule, and their limits.
import { expect, test } from "vitest";
import { KEY_RULES_MAX } from "../../../../../src/common/wire/limits.ts";
import { METHODS } from "../../../../../src/common/wire/methods.ts";
import type { KeySource } from "../../../../../src/library/request/key/reader.ts";
import { keyRulesOf, keyWarnings } from "../../../../../src/library/request/key/rules.ts";

type Key = KeySource | KeySource[];

const LONG = `/${"é".repeat(500)}`;

test.each<[Key, Key]>([
  ["/:v/Tenants/:key/", { path: "/:version/tenants/:key" }],
  [{ header: "X-Tenant" }, { header: "x-tenant" }],
  [
    ["/a/:key", { host: true }],
    [{ host: true }, "/A/:key", "/a/:key"],
  ],
  [`${LONG}/:key`, `${LONG.toUpperCase()}/:key`],
])("%j is the same as its other spelling", (one, other) => {
  expect(keyRulesOf(one)).toEqual(keyRulesOf(other));
});

test("sources that read other keys have other rules, which the cluster accepts", () => {
  const paths = ["/t/:key", "/:t/:key", "/_/:key", "/:key/:t", "/:key", "/t/:key/x"];
  const sources: KeySource[] = [
    ...paths,
    `${LONG}/a/:key`,
    `${LONG}/b/:key`,
    ...["t", "T", "t".repeat(256)].flatMap((name) => [{ query: name }, { cookie: name }]),
    { header: "t" },
    { header: "host" },
    { host: true },
  ];
  const rules = keyRulesOf(sources) ?? [];
  expect(rules).toHaveLength(sources.length);
  const { decodeRequest, encodeRequest } = METHODS.directory.reportKeyRules;
  expect(decodeRequest(encodeRequest({ keyspace: "k", rules }))).toMatchObject({ ok: true });
});

test("too many sources are not compared, and a warning says so", () => {
  const paths = Array.from({ length: KEY_RULES_MAX + 1 }, (_, n) => `/${n}/:key`);
  expect([keyRulesOf(paths), keyWarnings(paths).length]).toEqual([undefined, 1]);
  expect([keyRulesOf(paths.slice(1))?.length, keyWarnings(paths.slice(1))]).toEqual([64, []]);
});
