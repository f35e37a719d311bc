// A bare seat hashes a key that is a string, and takes bytes as a position.
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { Epoch } from "../../../src/common/base/brands.ts";
import { freshNonce, type Seat, takeSeat } from "../../../src/library/fence/index.ts";
import { MemoryNodeData } from "../../../src/testing/memory/memory-node-data.ts";
import type { LeaseDuration } from "../../../src/common/wire/api.ts";
import { World } from "../../kit/virtual/world.ts";
import { there } from "../../kit/there.ts";

const KEYS = Array.from({ length: 26 }, (_, at) => `${String.fromCodePoint(97 + at)}-key`);

async function seatIn({ cadastre: { client }, clock }: World, nodeId: string): Promise<Seat> {
  const epochs = await new MemoryNodeData().open(nodeId);
  const ports = { client, clock, timers: clock, epochs, freshNonce };
  const seat = await takeSeat({
    keyspaces: "all",
    ...ports,
    nodeId,
    dataUuid: epochs.dataUuid,
    addresses: [],
  });
  onTestFinished(() => seat.close({ release: false }));
  return seat;
}

function unstated<Answer extends { durations: readonly LeaseDuration[] }>(answer: Answer): Answer {
  return {
    ...answer,
    durations: answer.durations.map((one) => ({ ...one, hashFunction: undefined })),
  };
}

async function expectAgreement(world: World, seats: readonly Seat[]): Promise<void> {
  await world.until(() => seats.every((seat) => seat.holds().length > 0));
  await world.pass(5_000);
  const ownerIds = new Set<string | undefined>();
  for (const key of KEYS) {
    const request = { keyspace: "kv", key };
    const found = await world.cadastre.client.directory.lookup({ ...request, hashKey: true });
    const { epoch, owner } = found.route.descriptor;
    ownerIds.add(owner?.nodeId);
    for (const seat of seats) {
      const admissions = [
        seat.guard({ ...request, epoch }),
        seat.guardAll([{ ...request, epoch }]),
      ];
      for (const one of admissions) if (one.ok) one.value.finish();
      const held = [seat.isHeld("kv", key), seat.isHeld("kv", there(found.position))];
      const answers = new Set([...held, ...admissions.map(({ ok }) => ok)]);
      expect([key, ...answers]).toEqual([key, owner?.nodeId === seat.nodeId]);
    }
  }
  expect(ownerIds).toEqual(new Set(["a", "b"]));
}

describe.each([true, false])("servers state the hash function: %s", (isStated) => {
  test("the seat agrees with the cluster, also after the keyspace is created anew", async () => {
    const world = new World();
    const { keyspaces, ownership } = world.cadastre.client;
    const { openSession, renew } = ownership;
    if (!isStated) {
      vi.spyOn(ownership, "renew").mockImplementation((...args) => renew(...args).then(unstated));
      vi.spyOn(ownership, "openSession").mockImplementation((...args) =>
        openSession(...args).then(unstated),
      );
    }
    const seats = [await seatIn(world, "a"), await seatIn(world, "b")];
    const early = there(seats[0]).guard({ keyspace: "kv", key: "x", epoch: 1 as Epoch });
    expect(early).toMatchObject({ error: { reason: "TRANSIENT" } });
    for (const options of [
      { partitions: 4 },
      { splitAt: ["m"] },
      { partitions: 2, hashFunction: "crc16-redis" as const },
    ]) {
      await world.keyspace({ ...options, placement: "auto" });
      await expectAgreement(world, seats);
      await keyspaces.deleteKeyspace({ keyspace: "kv", force: true });
      await world.pass(15_000);
    }
  });
});
