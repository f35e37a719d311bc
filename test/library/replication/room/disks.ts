// Storage nodes in virtual time, whose stores are on disks of a given size.
import { MIB } from "../../../../src/common/base/room.ts";
import { WHOLE_SPAN } from "../../../../src/common/base/span.ts";
import type { Change, KeyspaceOptions } from "../../../../src/index.ts";
import { MemoryStore } from "../../../../src/testing/index.ts";
import { there } from "../../../kit/there.ts";
import { MoverWorld } from "../world.ts";

/** The reserve of a store with little data. */
export const RESERVE = 64 * MIB;
/** A node measures its disk every two seconds, and checks in every second. */
export const NOTICED_MS = 4_000;
/** With its key, an entry has exactly this size. */
export const ENTRY_BYTES = MIB / 4;

export class DiskStore extends MemoryStore {
  /** What the disk has for the keyspace's data. */
  diskBytes = 1024 * MIB;
  leastFreeBytes = Infinity;

  usedBytes(): Promise<number> {
    return super.sizeBytes({ namespace: "kv", span: WHOLE_SPAN });
  }

  async freeBytes(): Promise<number> {
    return this.diskBytes - (await this.usedBytes());
  }

  override async apply(changes: readonly Change[]): Promise<void> {
    await super.apply(changes);
    this.leastFreeBytes = Math.min(this.leastFreeBytes, this.diskBytes - (await this.usedBytes()));
  }
}

export function startOnDisks(ids: string, keyspace: KeyspaceOptions = {}): Promise<MoverWorld> {
  return MoverWorld.start(ids, keyspace, undefined, DiskStore);
}

export function diskOf(world: MoverWorld, id: string): DiskStore {
  return world.store(id) as DiskStore;
}

export async function addNode(world: MoverWorld, id: string, diskBytes: number): Promise<void> {
  world.stores.set(id, Object.assign(new DiskStore(), { diskBytes }));
  await world.start(id);
  await world.pass(NOTICED_MS);
}

/** Writes so many MiB under keys that begin with one letter. There are no receipts to copy. */
export async function writeMib(world: MoverWorld, mib: number, letter = "k"): Promise<void> {
  for (let at = 0; at < (mib * MIB) / ENTRY_BYTES; at++) {
    const key = Buffer.from(`${letter}${100 + at}`);
    const { epoch, owner } = await world.rangeOf(key);
    const { nodeId } = there(owner);
    const entries = [{ key, value: new Uint8Array(ENTRY_BYTES - 12) }];
    const claim = { keyspace: "kv", key: key.toString(), epoch, operationId: `${letter}${at}` };
    const write = (): void => world.store(nodeId).write({ namespace: "kv", entries });
    const result = await world.node(nodeId).run(claim, write);
    if (!result.ok) throw new Error(result.error.message);
  }
}

/** These disks are tight on purpose, so the notice about their headroom is left out. */
export async function problemsIn(world: MoverWorld): Promise<Record<string, string>> {
  const { problems } = await world.cadastre.client.directory.getVerdict({});
  return Object.fromEntries(
    problems
      .filter(({ kind }) => kind !== "headroomLow")
      .map((one) => [`${one.kind} ${one.subject}`, `${one.cause}; ${one.remedy}`]),
  );
}

export async function abortedCount(world: MoverWorld): Promise<number> {
  const { moves } = await world.cadastre.client.moves.listMoves({});
  return moves.filter(({ step }) => step === "aborted").length;
}
