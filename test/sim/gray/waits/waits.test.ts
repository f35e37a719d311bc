// Every wait of law 50, once from the node's start or once later, by turns.
import { describe, expect, test } from "vitest";
import { commandOf, parseOptions } from "../../runner/options.ts";
import { WAITS } from "./points.ts";
import { runWaitSeed } from "./run-wait-seed.ts";
import type { Scene } from "./scene.ts";

const SLOW = { timeout: 300_000 };

test.each(WAITS.map(({ id }, at) => [id, 1 + (at % 2)] as const))(
  "%s, seed %d",
  SLOW,
  async (fault, seed) => {
    expect((await runWaitSeed(seed, { fault })).coverage).toEqual({ [fault]: 1 });
  },
);

describe("the checker accuses a run", () => {
  const failRequests = ({ fleet }: Scene) => void fleet.serves.set("faulty", async () => false);

  test("in which a key stays unserved", SLOW, async () => {
    const run = runWaitSeed(1, { fault: "node:NodeEvents.releasing:fails", plant: failRequests });
    await expect(run).rejects.toThrow("property 62");
  });

  test("in which the verdict stays healthy meanwhile", SLOW, async () => {
    const run = runWaitSeed(1, { fault: "node:NodeEvents.lost:fails", plant: failRequests });
    await expect(run).rejects.toThrow("property 63: the verdict is healthy");
  });

  test("in which a node interrupts keys at a steady rate", SLOW, async () => {
    const plant = (scene: Scene) => {
      const serve = scene.fleet.serves.get("a");
      const isDown = () => scene.nowMs % 300_000 < 4_000;
      scene.fleet.serves.set(
        "a",
        async (key, epoch) => !isDown() && (await serve?.(key, epoch)) === true,
      );
    };
    const run = runWaitSeed(1, { fault: "heartbeat:ORDER_RELEASE:hangs", plant });
    await expect(run).rejects.toThrow("interruptions in half an hour");
  });
});

test("a failing seed's command repeats its wait", () => {
  const args = ["--waits", "--seed", "7", "--fault", "heartbeat:ORDER_TAKE:hangs"];
  expect(commandOf(7, parseOptions(args))).toBe(`npm run sim -- ${args.join(" ")}`);
});
