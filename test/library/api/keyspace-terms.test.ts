// What `ensureKeyspace` says when the keyspace exists with other terms.
import { expect, test } from "vitest";
import type { KeyspaceOptions } from "../../../src/index.ts";
import { World } from "../../kit/virtual/world.ts";
import { processWarnings } from "../../kit/warnings.ts";

const MANY = Array.from({ length: 150 }, (_, at) => `k${at}`);

test.each<[string, KeyspaceOptions, KeyspaceOptions]>([
  ["partitions 8", { partitions: 4 }, { partitions: 8 }],
  ["partitions 2", { partitions: 4 }, { partitions: 2 }],
  ["leaseMs 5000", { leaseMs: 4_000 }, { leaseMs: 5_000 }],
  ["placement auto", { placement: "manual" }, { placement: "auto" }],
  ["reassignAfterMs 9", { reassignAfterMs: 0 }, { reassignAfterMs: 9 }],
  [
    'requiredLabels ["a=1"]',
    { requiredLabels: { b: "2", a: "1" } },
    { requiredLabels: { a: "1" } },
  ],
  ["minInSync 1", { replicas: 3, minInSync: 2 }, { minInSync: 1 }],
  ["repairAfterMs 9", { repairAfterMs: 0 }, { repairAfterMs: 9 }],
  ["splitAt", { splitAt: ["m", "g"] }, { splitAt: ["m"] }],
  ["splitAt", { splitAt: [...MANY, "m"] }, { splitAt: [...MANY, "n"] }],
])("%s gets one warning, and equal or omitted terms get none", async (term, first, second) => {
  const [{ cadastre }, warnings] = [new World(), processWarnings()];
  const name = `terms-${first.splitAt?.length ?? 0}`;
  for (const options of [first, first, {}]) await cadastre.ensureKeyspace(name, options);
  expect(warnings).toEqual([]);
  for (const options of [second, second]) await cadastre.ensureKeyspace(name, options);
  expect(warnings).toEqual([expect.stringContaining(`did not apply ${term}, because`)]);
});

test.each(Object.entries({ gpu: true, rack: 3, started: new Date(0), tags: ["x"] }))(
  "label %s with the value %o still matches a keyspace of 0.3.0, and gets a warning",
  async (name, value) => {
    const [world, warnings] = [new World(), processWarnings()];
    await world.keyspace({ data: "none", placement: "auto", requiredLabels: { [name]: "" } });
    const node = await world.join("a", { labels: { [name]: value as never } });
    await world.until(() => node.ranges().length > 0);
    expect(warnings).toEqual([expect.stringContaining(`label "${name}" is no string`)]);
  },
);

test("a later split is no reason to warn", async () => {
  const [world, warnings] = [new World(), processWarnings()];
  await world.keyspace({ splitAt: ["m"] });
  await world.askSplit("g");
  await world.keyspace({ splitAt: ["m"] });
  expect([(await world.ranges()).length, warnings]).toEqual([3, []]);
});
