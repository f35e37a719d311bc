import { describe, expect, test } from "vitest";
import { commandOf, parseOptions } from "../runner/options.ts";
import type { SimWorld } from "../world.ts";
import { slowDisk } from "./injections.ts";
import { runGraySeed } from "./run-gray-seed.ts";

const SLOW = { timeout: 120_000 };

describe("a gray failure costs no lease and little time", () => {
  test.each([
    ["all-disks-kill", 400],
    ["all-both", 500],
    ["all-both-kill", 300],
    ["leader-disk", 300],
    ["leader-disk", 2_000],
    ["leader-steps", 400],
    ["leader-links", 1_000],
    ["follower-client-links", 900],
    ["all-forgotten", 1],
    ["node-steps", 1_500],
    ["node-steps", 2_000],
    ["node-flood", 10_000],
  ])("%s at %d", SLOW, async (fault, severity) => {
    const run = await runGraySeed(1, { fault, severity });
    expect(run.coverage).toEqual({ [fault]: 1 });
  });
});

describe("the checker accuses a run", () => {
  const harmless = { fault: "node-links", severity: 20 };

  test("in which a sound node loses a lease", SLOW, async () => {
    const plant = (world: SimWorld) => void world.processes[0]?.clock.block(12_000);
    await expect(runGraySeed(1, { ...harmless, plant })).rejects.toThrow("property 47: n1#1");
  });

  test("in which calls stay slow", SLOW, async () => {
    const plant = (world: SimWorld) => world.servers.all.forEach((server) => slowDisk(server, 450));
    await expect(runGraySeed(1, { ...harmless, plant })).rejects.toThrow("a tenth of the writes");
  });

  test("in which leaders change with no server at fault", SLOW, async () => {
    const plant = (world: SimWorld) => void world.shardLeader()?.clock.block(3_000);
    await expect(runGraySeed(1, { ...harmless, plant })).rejects.toThrow("property 49");
  });
});

test("a failing seed's command repeats its scenario and severity", () => {
  const args = ["--gray", "--seed", "7", "--fault", "leader-disk", "--severity", "250"];
  expect(commandOf(7, parseOptions(args))).toBe(`npm run sim -- ${args.join(" ")}`);
  expect(() => parseOptions(["--fault", "leader-disk"])).toThrow("give --gray");
  expect(() => parseOptions(["--gray", "--fault", "disk"])).toThrow("leader-disk");
});
