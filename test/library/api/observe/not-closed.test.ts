// The warning for connections and route caches that are opened again and again.
import { expect, test } from "vitest";
import { connect } from "../../../../src/index.ts";
import { World } from "../../../kit/virtual/world.ts";
import { processWarnings } from "../../../kit/warnings.ts";

test("route caches that pile up give one warning, and closed ones give none", async () => {
  const { world } = await World.withNode();
  const warnings = processWarnings();
  for (let count = 0; count < 110; count++) await (await world.cadastre.routes("kv")).close();
  expect(warnings).toEqual([]);
  for (let count = 0; count < 110; count++) await world.cadastre.routes("kv");
  expect(warnings).toEqual([expect.stringContaining("call routes() once")]);
});

test("connections that pile up give one warning, and closed ones give none", async () => {
  const warnings = processWarnings();
  for (let count = 0; count < 110; count++) await connect("127.0.0.1:1").close();
  expect(warnings).toEqual([]);
  const open = Array.from({ length: 110 }, () => connect("127.0.0.1:1"));
  await Promise.all(open.map((one) => one.close()));
  expect(warnings).toEqual([expect.stringContaining("call connect() once")]);
});
