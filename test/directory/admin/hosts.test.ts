// Which Host headers pass, for a list as the configuration gives it.
import { expect, test } from "vitest";
import { isHostAllowed } from "../../../src/directory/admin/server.ts";
import { loadConfig, loadHttp } from "../../../src/directory/server/config/load.ts";
import { there } from "../../kit/there.ts";

const text = `
server: {id: 1, dataDir: d}
listen: {http: "0.0.0.0:3"}
cluster: {servers: [{id: 1, grpc: "own.test:1", peer: "own.test:2", http: "own.test:3"}]}
http: {allowedHosts: [A.test, "*.b.test"]}`;
const loaded = loadConfig({ file: { name: "f", text }, env: {}, flags: {} });
const http = there(loaded.ok ? loaded.value.config.http : undefined);
const allowed = [...there(http.allowedHosts), ...there(http.ownHosts)];

test.each(["a.TEST.:80", "x.y.b.test", "own.test", "10.0.0.7:7402", "[::1]", "[::1]:1", undefined])(
  "%s is allowed",
  (host) => expect(isHostAllowed(host, allowed)).toBe(true),
);

test.each([
  "xa.test",
  "b.test",
  "xb.test",
  "a.test.c.test",
  "127.0.0.1.test",
  "localhost.test",
  "",
])("%j is allowed only by a star", (host) =>
  expect([allowed, ["*"]].map((list) => isHostAllowed(host, list))).toEqual([false, true]),
);

test.each(["a.test:80", "http://a.test", "*a.test", "*.", "a,,b"])(
  "the list %s is refused",
  (list) => {
    const line: unknown = expect.stringContaining("(--allowed-hosts): must be a host name");
    expect(loadHttp({}, list)).toHaveProperty("error", [line]);
  },
);

test("a flag can allow every name, or none", () => {
  expect(loadHttp({}, "*")).toHaveProperty("value.allowedHosts", ["*"]);
  expect(loadHttp({}, "[]")).toHaveProperty("value.allowedHosts", []);
});
