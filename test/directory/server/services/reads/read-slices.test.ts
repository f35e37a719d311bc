/** Reads in slices: what was read from the sockets meanwhile comes between them. */

import { expect, test } from "vitest";
import {
  costOfRecords,
  ReadSlices,
  SLICE_COST,
} from "../../../../../src/directory/server/groups/read-slices.ts";

/** Turns of an event loop that go on by hand. */
class Loop {
  readonly slices: ReadSlices = new ReadSlices({ afterReading: (run) => this.#planned.push(run) });
  #planned: (() => void)[] = [];
  done = 0;

  get isIdle(): boolean {
    return this.#planned.length === 0;
  }

  async turn(): Promise<void> {
    for (const run of this.#planned.splice(0)) run();
    await Promise.resolve();
  }

  async read(cost: number): Promise<void> {
    await this.slices.turn(cost);
    this.done++;
  }
}

test("a few look-ups are answered at once; of many each turn answers a slice", async () => {
  const loop = new Loop();
  expect(loop.slices.turn(1)).toBeUndefined();
  for (let read = 0; read < 599; read++) void loop.read(1);
  await Promise.resolve();
  expect(loop.done).toBe(SLICE_COST - 1);
  await loop.turn();
  expect(loop.done).toBe(2 * SLICE_COST - 1);
  await loop.turn();
  expect(loop.done).toBe(599);
});

test("a long list has a turn for itself, and later look-ups come after it", async () => {
  const loop = new Loop();
  const order: string[] = [];
  const read = async (name: string, cost: number): Promise<void> => {
    await loop.slices.turn(cost);
    order.push(name);
  };
  for (const name of ["a", "b"]) void read(name, costOfRecords(10_000));
  void read("c", 1);
  await Promise.resolve();
  expect(order).toEqual(["a"]);
  await loop.turn();
  expect(order).toEqual(["a", "b"]);
  await loop.turn();
  expect(order).toEqual(["a", "b", "c"]);
});

test("without reads nothing is planned", async () => {
  const loop = new Loop();
  expect(loop.isIdle).toBe(true);
  await loop.read(1);
  expect(loop.isIdle).toBe(false);
  await loop.turn();
  expect(loop.isIdle).toBe(true);
});
