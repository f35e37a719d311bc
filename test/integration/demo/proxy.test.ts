// The demo's stubs, which users copy, connect directly whatever proxy the environment names.
import { afterEach, expect, test, vi } from "vitest";
import { ok } from "../../../src/common/base/result.ts";
import { WHOLE_SPAN } from "../../../src/common/base/span.ts";
import { KeyValueStub, serveKeyValue } from "../../../src/cli/demo/wire.ts";
import type { Epoch } from "../../../src/library/fence/index.ts";
import { freePorts } from "../../kit/processes/ports.ts";

afterEach(() => void vi.unstubAllEnvs());

test.each(["http_proxy", "https_proxy", "grpc_proxy"])("a stub ignores %s", async (variable) => {
  const [port, unused] = await freePorts(2);
  vi.stubEnv(variable, `http://127.0.0.1:${unused}`);
  vi.stubEnv("no_proxy", "");
  vi.stubEnv("no_grpc_proxy", "");
  const address = `127.0.0.1:${port}`;
  const server = await serveKeyValue(
    {
      get: (_claim, key) => Promise.resolve(ok(key)),
      put: () => Promise.reject(new Error("not called")),
    },
    address,
  );
  const stub = new KeyValueStub(address);
  try {
    const claim = { keyspace: "k", nodeId: "n1", span: WHOLE_SPAN, epoch: 1 as Epoch };
    const key = Buffer.from("a");
    expect(await stub.get(claim, key, 30_000)).toEqual(ok(key));
  } finally {
    stub.close();
    server.forceShutdown();
  }
});
