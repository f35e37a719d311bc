// A service that listens on every address, as Express does by default, on a machine of its own.
import { writeFileSync } from "node:fs";
import path from "node:path";
import { afterEach, expect, test } from "vitest";
import { BINARY } from "../../kit/processes/builds.ts";
import { cleanUp } from "../../kit/processes/cleanups.ts";
import { openNetwork } from "./machines.ts";

afterEach(cleanUp);

test("a sidecar runs a service only if it listens on loopback", { timeout: 120_000 }, async () => {
  const { dir, run } = await (await openNetwork())(1);
  await run(BINARY, "dev --servers 1 --data-dir dev").says("ready");
  const service = "require('http').createServer().listen(process.env.PORT, process.argv[2])";
  writeFileSync(path.join(dir, "service.cjs"), service);
  const flags = "--keyspace web --key-path /:key --memory keep --endpoints 127.0.0.1:7400";
  const sidecar = (host: string) =>
    run(
      BINARY,
      `sidecar a ${flags} --listen 10.0.0.1:8000 -- ${process.execPath} service.cjs ${host}`.trim(),
    );
  for (const host of ["", "0.0.0.0"]) {
    const refused = sidecar(host);
    expect(await refused.ended).toMatchObject({ code: 2 });
    expect(refused.stderr()).toContain("listen(process.env.PORT, process.env.HOST)");
  }
  await sidecar("127.0.0.1").says("listening");
});
