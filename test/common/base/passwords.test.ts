// Passwords in the URLs of messages: the masking itself, and each exit that uses it.
import { inspect } from "node:util";
import { expect, test } from "vitest";
import { printableSink } from "../../../src/cli/program.ts";
import {
  maskCutPasswords,
  maskPasswords,
  withoutPasswords,
} from "../../../src/common/base/text/passwords.ts";
import { refusal } from "../../../src/common/wire/refusal.ts";
import { createServerLog } from "../../../src/directory/server/process/logging.ts";
import { Rejection } from "../../../src/index.ts";
import { refuseBounds } from "../../../src/common/wire/rpcs/bounds.ts";

const URL_TEXT = "postgres://app:hunter2@db:5432/shop";

test.each([
  [`no ${URL_TEXT} today`, "no postgres://app:***@db:5432/shop today"],
  ["redis://:hunter2@cache", "redis://:***@cache"],
  ["postgres://dom\\u:hunter2@h", "postgres://dom\\u:***@h"],
  ["amqp://me@corp:hunter2@mq", "amqp://me@corp:***@mq"],
  ['http://a:h@n/t#e"r\\2@db/x', "http://a:***@db/x"],
  ["http://a:1234@db and http://b:5x@db", "http://a:***@db and http://b:***@db"],
  [
    "jdbc:mysql://db/x?user=a&password=hunter2&ssl=1",
    "jdbc:mysql://db/x?user=a&password=***&ssl=1",
  ],
  ['{"a":"http://a:b@c","d":"e@f"}', '{"a":"http://a:***@c","d":"e@f"}'],
])("%s is masked, and stays so", (text, expected) => {
  expect(maskPasswords(text)).toBe(expected);
  expect(maskPasswords(expected)).toBe(expected);
});

test.each([
  "http://db:8080/users/@me",
  "postgres://app@db:5432/shop",
  "http://[::1]:80/a@b",
  "dns:///db:7400, write to ops@example.com",
  '{"a":"http://db:80","b":"ops@example.com"}',
])("%s has no password", (text) => {
  expect(maskPasswords(text)).toBe(text);
});

test("a URL object's parameter and a text of any length are masked", () => {
  expect(withoutPasswords(new URL("pg://db/?password=hunter2"))).toBe("pg://db/?password=***");
  const long = `${"://a:".repeat(200_000)} ${URL_TEXT}?password=${"x".repeat(20_000_000)}`;
  expect(maskPasswords(long).includes("hunter2")).toBe(false);
});

test("a text that was cut in a password loses the rest of it", () => {
  expect(maskCutPasswords("no postgres://app:hunt")).toBe("no postgres://app:***");
  expect(maskCutPasswords("no http://db:80/pa")).toBe("no http://db:80/pa");
});

test("an error is copied without passwords, and one without any is passed as it is", () => {
  const inner = Object.assign(new TypeError(URL_TEXT), { code: "E", url: new URL(URL_TEXT) });
  const error = new AggregateError([inner], "failed", { cause: { options: [URL_TEXT] } });
  Object.assign(inner, { parent: error });
  const shown = withoutPasswords(error);
  expect(inspect(shown, { depth: 20, showHidden: true })).not.toContain("hunter2");
  expect(shown.errors[0]).toMatchObject({ name: "TypeError", code: "E" });
  expect(inner.message).toBe(URL_TEXT);
  const harmless = new Error("http://db:80/", { cause: new Error("no") });
  expect(withoutPasswords(harmless)).toBe(harmless);
});

test("refusals, the servers' log and the CLI's output mask, but a JSON answer stays exact", () => {
  const lines = [
    JSON.stringify(refusal("INVALID", URL_TEXT, { metadata: { address: URL_TEXT } })),
    new Rejection("TRANSIENT", URL_TEXT).refusal.message,
  ];
  const write = (line: string): void => void lines.push(line);
  const sink = { write, flushSync: () => {}, drained: () => Promise.resolve() };
  for (const format of ["json", "pretty"] as const) {
    const log = createServerLog({ serverName: "s1", level: "info", format, sink });
    // The pretty format would cut this text inside its password.
    log.warn("failed", { error: new Error(URL_TEXT), why: URL_TEXT.padStart(213, ".") });
  }
  const no = (): boolean => false;
  printableSink({ write }, no).write(URL_TEXT);
  expect(lines.map((line) => line.includes("app:***@db"))).toEqual(Array(5).fill(true));
  expect(lines.join()).not.toContain("hunter2");
  printableSink({ write }, no, () => true).write(URL_TEXT);
  expect(lines.at(-1)).toBe(URL_TEXT);
});

test.each([
  ["pg://app;hunter2@db", "pg://app:***@db"],
  [" pg://app;hunter2".padStart(256, "."), " pg://app:***".padStart(252, ".")],
])("a server masks what an older node sends, even if the node has cut it", (why, expected) => {
  const { decodeRequest, encodeRequest } = refuseBounds;
  const owner = { nodeId: "a", incarnation: 1 };
  const request = { owner, group: 1, rangeId: "1.1.0", epoch: 1, wishRevision: 1, why };
  const bytes = encodeRequest(request as never);
  bytes.write(":", bytes.indexOf(";"));
  expect(decodeRequest(bytes)).toMatchObject({ value: { why: expected } });
  expect(encodeRequest({ ...request, why: URL_TEXT } as never).includes("hunter2")).toBe(false);
});
