// A service's calls to its state URL must not go to a proxy.
import { expect, test } from "vitest";
import { ProxyCheck, withLoopbackExempt } from "../../../src/cli/sidecar/state/proxy-settings.ts";

const PROXY = "http://proxy.invalid";
const ADDRESS = "127.0.0.1:1";

test.each([
  [{}, "127.0.0.1", "127.0.0.1"],
  [{ NO_PROXY: "a b" }, "127.0.0.1,a b", "127.0.0.1,a b"],
  [{ no_proxy: "a", NO_PROXY: "b" }, "127.0.0.1,a", "127.0.0.1,b"],
  [{ no_proxy: "*" }, "*", "*"],
  [{ no_proxy: "", NO_PROXY: "a, 127.0.0.1" }, "a, 127.0.0.1", "a, 127.0.0.1"],
])("a started service keeps its proxy for other hosts, with %o", (lists, lower, upper) => {
  expect(withLoopbackExempt({ ALL_PROXY: PROXY, ...lists })).toEqual({
    ALL_PROXY: PROXY,
    no_proxy: lower,
    NO_PROXY: upper,
  });
});

test("without a proxy for HTTP, the environment stays as it is", () => {
  const env = { http_proxy: "", https_proxy: PROXY };
  expect(withLoopbackExempt(env)).toEqual(env);
});

test("without /proc, only a service that the sidecar has started needs no flag", () => {
  const errorFor = (isChild: boolean) => new ProxyCheck({ env: {}, isChild }, false).error(ADDRESS);
  expect(errorFor(false)?.message).toContain("cannot see the service's variables");
  expect(errorFor(true)).toBeUndefined();
});

test("a service that may be unseen is taken to have the sidecar's environment", () => {
  const errorWith = (env: NodeJS.ProcessEnv) =>
    new ProxyCheck({ env, isChild: false, allowUncheckedProxy: true }, false).error(ADDRESS)
      ?.message;
  const java = "-Dhttp.proxyHost=proxy.invalid -Dhttp.nonProxyHosts=";
  expect(errorWith({ HTTP_PROXY: PROXY, no_proxy: "localhost" })).toContain("HTTP_PROXY would");
  expect(errorWith({ http_proxy: PROXY, no_proxy: "a", NO_PROXY: "*" })).toContain("http_proxy");
  expect(errorWith({ JAVA_TOOL_OPTIONS: java })).toContain("the empty -Dhttp.nonProxyHosts");
  expect(errorWith({ JAVA_TOOL_OPTIONS: `${java}a` })).toBeUndefined();
  expect(errorWith({ http_proxy: PROXY, NO_PROXY: "a,127.0.0.1" })).toBeUndefined();
});
