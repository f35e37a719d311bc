// The host name as the key.
import type { IncomingMessage } from "node:http";
import { expect, test } from "vitest";
import { keyReader, type KeySource } from "../../../../../src/library/request/key/reader.ts";
import { FACES, fleet, send } from "../fleet.ts";

const HOST = { host: true } as const;

function read(hosts: readonly string[], source: KeySource | KeySource[] = HOST): string {
  const request = { headers: {}, rawHeaders: hosts.flatMap((host) => ["hOst", host]) };
  const key = keyReader(source)(request as IncomingMessage, "/");
  return key.ok ? Buffer.from(key.value ?? Buffer.from("none")).toString() : "400";
}

test.each([
  ["a.example", "a.example A.Example a.example:80 a.example. A.EXAMPLE.:8443 a.example:"],
  ["my_app-1", "My_App-1:1"],
  ["10.0.0.1", "10.0.0.1 10.0.0.1:80"],
  ["[::1]", "[::1] [::1]:80 [0:0:0:0:0:0:0:1] [::0001]"],
  ["[::ffff:a00:1]", "[::FFFF:10.0.0.1] [::ffff:A00:1]:1"],
  ["400", " . :80 a.. .a a..b a,b a:b a:80:80 a:123456 u@a a/b a%2eb \xe9 ::1 [::1 [1] [::1%25e]"],
  ["400", "a".repeat(254)],
])("the key is %s", (key, hosts) => {
  for (const host of hosts.split(" ")) expect([host, read([host])]).toEqual([host, key]);
});

test("a missing or repeated Host header is rejected", () => {
  expect([read([]), read(["a", "a"]), read(["a", "b"])]).toEqual(["400", "400", "400"]);
});

test("the whole header is refused as the key, unless the host name is given beside it", () => {
  expect(() => read(["A:80"], { header: "host" })).toThrow("use --key-host");
  expect(read(["A:80"], [{ header: "Host" }, HOST])).toBe("a");
});

test.each([false, "a", 1])("{ host: %j } is no source", (host) => {
  expect(() => keyReader({ host } as never)).toThrow("{ host: true }");
});

test.each(FACES)("a forwarded request keeps its Host through a %s", async (face) => {
  const { b } = await fleet(
    face,
    ({ headers }, response) => response.end([headers["cadastre-key"], headers.host].join(" ")),
    { key: HOST },
  );
  const { body, headers } = await send(b, "/", { headers: { host: "Acme.Example.:80" } });
  expect([body, headers["cadastre-owner"]]).toEqual(["acme.example Acme.Example.:80", "a"]);
});
