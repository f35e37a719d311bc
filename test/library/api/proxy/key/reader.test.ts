// The rules of docs/reference/keys.md, as tables.
import type { IncomingMessage } from "node:http";
import { expect, test } from "vitest";
import { mayBeUnder } from "../../../../../src/library/request/key/path.ts";
import { keyReader, type KeySource } from "../../../../../src/library/request/key/reader.ts";

const PATH = "/tenants/:key";
const SOURCES: KeySource[] = [PATH, { query: "t" }, { header: "t" }, { cookie: "t" }, () => "a"];

/** The key, "none" or "400". Header lines are separated by `|`. */
function read(source: KeySource | KeySource[], url: string, lines = ""): string {
  const pairs = lines.split("|").map((line) => line.split(": ") as [string, string]);
  const headers = Object.fromEntries(pairs.map(([name, value]) => [name.toLowerCase(), value]));
  const key = keyReader(source)({ headers, rawHeaders: pairs.flat() } as IncomingMessage, url);
  return key.ok ? Buffer.from(key.value ?? Buffer.from("none")).toString() : "400";
}

test.each<[KeySource, string, string]>([
  [PATH, "a", "/tenants/a /tenants/%61/ /%74enants/a /TENANTS/a /tenant%C5%BF/a /tenants/a?/../b"],
  [PATH, "a", "/tenants/a//x /tenants/a/x%2Fy /tenants/a/x;y\\z /tenants/a/x/../y /tenants/a/%"],
  [PATH, "A.b+c@d.org", "/tenants/A.b+c@d.org /tenants/A%2Eb%2Bc%40d.org"],
  [PATH, "é ;%61", "/tenants/%C3%a9%20%3B%2561"],
  [PATH, "none", "/ /tenants /tenants/ /tenantsx/a /x/tenants/a /x//tenants/a //x /x/../y /%ff"],
  [PATH, "400", "/tenants/a/../b /tenants/a/%2e%2E/b /tenants/a/..;x/b /tenants/a/..%2Fb"],
  [PATH, "400", "/tenants/a//../b /tenants/a/;x/../b /tenants/a/x%2Fy/../../b /tenants/a/..\\b"],
  [PATH, "400", "/x/../tenants/a /./tenants/a //tenants/a //host/tenants/a /index.php/tenants/a"],
  [PATH, "400", "/tenants//a /tenants/./a /tenants\\a /tenants%2Fa /tenants;x/a /tenants/.."],
  [PATH, "400", "/tenants/a;x /tenants/a%2Fb /tenants/a\\b /tenants/a%5Cb /tenants/a%00"],
  [PATH, "400", "/tenants/% /tenants/%6g /tenants/%ff /tenants/%c0%af /tenants/\xc3\xa9"],
  ["/:v/t/:key/items", "a", "/1/t/a/items /%31/t/a/items/2"],
  ["/:v/t/:key/items", "none", "/1/t/a /1/t/a/other"],
  ["/:v/t/:key/items", "400", "//t/a/items /1%2Ft%2Fb%2Fitems/t/a/items /1/t/a/items.json"],
  [{ path: "/v1.0/é/:key/" }, "a", "/v1.0/%C3%A9/a"],
  ["/v1.0/:key", "none", "/v1x0/a"],
  ["/:key", "none", "/ /?a"],
  [{ query: "t_id" }, "a b", "/?t_id=a+b /?x=%&%74_id=a%20b&t_id2=c&y=1;2 //../?t_id=a+b"],
  [{ query: "t_id" }, "none", "/ /t_id=a /?x=t_id /?x[t_id]=a /?t_id_x=a"],
  [{ query: "t_id" }, "400", "/?t_id /?t_id= /?t_id=a&t_id=a /?t_id=%ff /?t_id=a;b /?x=1;t_id=a"],
  [{ query: "t_id" }, "400", "/?t_id[]=a /?t_id%5B0%5D=a /?[t_id]=a /?T_ID=a /??t_id=a"],
  [{ query: "t_id" }, "400", "/?t.id=a /?t+id=a /?t[id=a /?+t_id=a /?t_id%00x=a"],
  [{ query: "f[t]" }, "a", "/?f[t]=a&f[u]=b /?f%5Bt%5D=a"],
  [{ query: "f[t]" }, "400", "/?f[t][]=a /?[f][t]=a"],
])("%j gives %s for %s", (source, expected, urls) => {
  expect(urls.split(" ").filter((url) => read(source, url) !== expected)).toEqual([]);
});

test.each([
  ["a", ["x-t: a", "X-T: a|x-u: b|Connection: close, x-u"]],
  ["é %61", ["x-t: \xc3\xa9 %61"]],
  ["none", ["x-u: x-t"]],
  ["400", ["x-t: ", "x-t: a|X-T: a", "x_t: a", "x-t: a|x.t: b", "x-t: a,b", "x-t: \xff"]],
  ["400", ["x-t: a|Connection: close, X-T"]],
])("a header gives %s for %j", (expected, all) => {
  expect(all.filter((lines) => read({ header: "X-t" }, "/", lines) !== expected)).toEqual([]);
});

test.each([
  ["a@b=", ["t=a@b=", 't="a@b="', 'x={"t", t}; t=a%40b%3D;y', "x=1|cookie: t=a@b="]],
  ["none", ["", "tt=a; x=t=a"]],
  ["400", ["t", "t=", 't=""', "t=a; t=a", "t=a|cookie: t=b", "%74=a", "T=a", "t[]=a", "t =a"]],
  ["400", ["x=1 t=a", "x=1,t =a", "t=a+b", "t=a b", 't="\\141"', 't="a', "t=%22a%22", "t=%"]],
  ["400", ["t=a|Connection: Cookie"]],
])("a cookie gives %s for %j", (expected, all) => {
  const keyOf = (text: string) => read({ cookie: "t" }, "/", `Cookie: ${text}`);
  expect(all.filter((text) => keyOf(text) !== expected)).toEqual([]);
});

test.each(SOURCES)("%o rejects absolute targets and fragments, and * has no key", (source) => {
  const urls = ["http://host/tenants/a?t=a", "/tenants/a?t=a#b", "*"];
  expect(urls.map((url) => read(source, url, "t: a|cookie: t=a"))).toEqual(["400", "400", "none"]);
});

test.each([4_096, 4_097])("the limit applies to a key of %i decoded bytes", (length) => {
  const [key, encoded] = ["a".repeat(length), "%61".repeat(length)];
  const keys = SOURCES.with(-1, () => key).map((source) =>
    read(source, `/tenants/${key}?t=${encoded}`, `t: ${key}|cookie: t=${encoded}`),
  );
  expect(new Set(keys)).toEqual(new Set([length === 4_096 ? key : "400"]));
});

test("a path that is too deep to examine is rejected, and counts as private", () => {
  const urls = [256, 257].map((count) => "/%61".repeat(count));
  expect(urls.map((url) => read(PATH, url))).toEqual(["none", "400"]);
  expect(urls.map(mayBeUnder("/hooks"))).toEqual([false, true]);
});

test("a key function returns a key or nothing, and anything else is an error", () => {
  const keysOf = (...all: unknown[]) => all.map((value) => read(() => value as never, "/"));
  expect(keysOf("é", Uint8Array.of(97))).toEqual(["é", "a"]);
  expect(keysOf(null, undefined, "")).toEqual(["none", "none", "none"]);
  expect(keysOf(0, ["a"], Promise.reject(new Error("late")))).toEqual(["400", "400", "400"]);
  expect(read(() => decodeURIComponent("%"), "/")).toBe("400");
  expect(read(() => "a", "/", "t: a|Connection: t")).toBe("400");
  expect(read(() => "a", "/", "Upgrade: websocket|Connection: Upgrade")).toBe("a");
});

test.each<unknown>([
  ..."t/:key /t /:key/:key //:key /../:key /*/:key /:key.json /:key?x /a\n/:key".split(" "),
  ...["", "a b", "Cadastre-Key", "connection", "x-forwarded-for", 1].map((header) => ({ header })),
  undefined,
  null,
  { body: "t" },
  { query: "a=b" },
  { query: "t", cookie: "t" },
])("the source %j is rejected in one line", (source) => {
  expect(() => keyReader(source as never)).toThrow(TypeError);
  expect(() => keyReader(source as never)).toThrow(/^.+; (give|put) .+$/);
});

test.each([
  [true, "/in/hooks /in/hooks/x /IN/%68ooks?x /in//hooks /in;x/hooks;y /in%2Fhooks /in\\hooks"],
  [true, "/x/../in/hooks /in/hooks/../x //host/in/hooks http://host/in/hooks /in/hooks#x"],
  [true, "/in/hooks.json /index.php/in/hooks /in/hoo%E2%84%AAs /in/hooks%00 /in/hooks%20"],
  [false, "* / /in /in/hooksx /x/in/hooks /x//in/hooks /x?/../in/hooks /in/x/hooks"],
])("a service could read these as under a path: %s for %s", (expected, urls) => {
  expect(urls.split(" ").filter((url) => mayBeUnder("/in/Hooks/")(url) !== expected)).toEqual([]);
});

test.each<[KeySource[], string, string, string]>([
  [[PATH, "/ws/:key"], "/tenants/a", "", "a"],
  [[PATH, "/ws/:key"], "/ws/a", "", "a"],
  [[PATH, "/ws/:key"], "/other/a", "", "none"],
  [[PATH, "/ws/:key"], "/ws/a/../../tenants/b", "", "400"],
  [[PATH, "/:key"], "/tenants/a", "", "a"],
  [[PATH, "/:key"], "/tenants//a", "", "400"],
  [[PATH, "/tenants/:id/rooms/:key"], "/tenants/a/rooms/b", "", "b"],
  [["/:key/:x", "/:x/:key"], "/a/b", "", "400"],
  [[{ header: "t" }, { header: "u" }], "/", "t: a", "a"],
  [[{ query: "t" }, { query: "u" }], "/?t=a&u=b", "", "400"],
  [[PATH, { cookie: "t" }], "/tenants/a", "Cookie: t=a", "a"],
  [[PATH, { header: "t" }], "/tenants/a", "t: b", "400"],
])("the sources %j, in either order, read %s %s as %s", (sources, url, lines, key) => {
  expect([read(sources, url, lines), read(sources.toReversed(), url, lines)]).toEqual([key, key]);
});

test("a list needs a source, and each must be valid", () => {
  expect(() => keyReader([])).toThrow("key is an empty list");
  expect(() => keyReader([PATH, "/ws"])).toThrow('"/ws"');
});
