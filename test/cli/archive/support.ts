// Exports and imports against a MoverWorld, with a folder in memory.
import { readEntries, writeEntries } from "../../../src/cli/archive/blocks.ts";
import { exportData } from "../../../src/cli/archive/export.ts";
import { importData, type Imported } from "../../../src/cli/archive/import.ts";
import {
  type Manifest,
  partFile,
  readManifest,
  writeManifest,
} from "../../../src/cli/archive/manifest.ts";
import type { ArchiveContext, Folder } from "../../../src/cli/archive/ports.ts";
import { type Bytes, utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { WHOLE_SPAN } from "../../../src/common/base/span.ts";
import { spanToText } from "../../../src/common/keys/span-text.ts";
import type { Delivery } from "../../../src/testing/index.ts";
import { type MoverWorld, textOf } from "../../library/replication/world.ts";
import { there } from "../../kit/there.ts";

export type Contents = Record<string, string>;

export class MemoryFolder implements Folder {
  readonly name = "dir";
  readonly files = new Map<string, Buffer>();

  /** An export of these contents of a range keyspace, in files of `perFile` keys. */
  static async of(contents: Contents, perFile = Infinity): Promise<MemoryFolder> {
    const folder = new MemoryFolder();
    const left = Object.keys(contents)
      .toSorted((a, b) => (a < b ? -1 : 1))
      .map((key) => ({ key: utf8ToBytes(key), value: utf8ToBytes(there(contents[key])) }));
    const parts = [];
    while (left.length > 0) {
      const entries = left.splice(0, perFile);
      const file = partFile(parts.length + 1);
      const span = { startKey: entries[0]?.key ?? WHOLE_SPAN.startKey, endKey: left[0]?.key };
      parts.push({ file, span, ...(await writeEntries(folder, file, entries)) });
    }
    const source = { clusterId: "c", keyspace: "kv", kind: "range", hashFunction: undefined };
    await writeManifest(folder, { ...source, startedAt: "", parts });
    return folder;
  }

  async prepare(): Promise<string[]> {
    return [...this.files.keys()];
  }

  async write(file: string, pieces: AsyncIterable<Bytes> | Iterable<Bytes>): Promise<void> {
    const all: Bytes[] = [];
    for await (const piece of pieces) all.push(piece);
    this.files.set(file, Buffer.concat(all));
  }

  async read(file: string, offset: number, length: number): Promise<Bytes | undefined> {
    return this.files.get(file)?.subarray(offset, offset + length);
  }

  async rename(file: string, to: string): Promise<void> {
    this.files.set(to, there(this.files.get(file)));
    this.files.delete(file);
  }

  async remove(file: string): Promise<void> {
    this.files.delete(file);
  }

  /** Fails if a key is there twice. */
  async contents(): Promise<Contents> {
    const contents: Contents = {};
    for (const part of (await readManifest(this)).parts) {
      for await (const { key, value } of readEntries(this, part.file, part)) {
        if (textOf(key) in contents) throw new Error(`${textOf(key)} is there twice`);
        contents[textOf(key)] = textOf(there(value));
      }
    }
    return contents;
  }
}

export async function contextOf(
  world: MoverWorld,
  folder: Folder,
  stopped = new AbortController().signal,
): Promise<ArchiveContext> {
  const { client } = world.cadastre;
  const { keyspaces } = await client.keyspaces.listKeyspaces({});
  return {
    client,
    folder,
    stopped,
    clock: world.clock,
    timers: world.clock,
    endpoint: await world.cluster.transfers.open("cli:0", async (frame) => frame),
    keyspace: there(keyspaces.find(({ name }) => name === "kv")),
    spanText: spanToText,
    onProgress: () => {},
    onRetry: () => {},
  };
}

export async function exportFrom(
  world: MoverWorld,
  folder: Folder,
  stopped?: AbortSignal,
): Promise<Manifest> {
  return exportData(await contextOf(world, folder, stopped), { id: "x", startedAt: new Date(0) });
}

export async function importInto(
  world: MoverWorld,
  folder: Folder,
  stopped?: AbortSignal,
): Promise<Imported> {
  return importData(await contextOf(world, folder, stopped), { id: "x", onWriting: () => {} });
}

/** Keys `k000` and so on, with values of that size. */
export function sample(count: number, valueBytes: number): Contents {
  const keyOf = (at: number): string => `k${String(at).padStart(3, "0")}`;
  const keys = Array.from({ length: count }, (_, at) => keyOf(at));
  return Object.fromEntries(keys.map((key) => [key, key.padEnd(valueBytes, ".")]));
}

/** Short enough for the report of a failed comparison. */
export function brief(contents: Contents): string[] {
  return Object.entries(contents)
    .map(([key, value]) => `${key} ${value.length} ${value.slice(0, 8)} ${value.slice(-24)}`)
    .toSorted((a, b) => (a < b ? -1 : 1));
}

/** Runs `before` ahead of each request of that kind, with its number from 1. */
export function beforeEachRequest(
  world: MoverWorld,
  kind: Delivery["request"]["kind"],
  before: (count: number) => unknown,
): void {
  let count = 0;
  world.fault = ({ deliver, request }) =>
    request.kind === kind ? Promise.resolve(before(++count)).then(() => deliver()) : undefined;
}

/** Stops the owner of the first range, and waits until a replica has all ranges. */
export async function failOver(world: MoverWorld): Promise<string> {
  const old = there((await world.rangeOf()).owner).nodeId;
  await world.kill(old);
  await world.until(async () =>
    (await world.ranges()).every(({ owner }) => owner !== undefined && owner.nodeId !== old),
  );
  return there((await world.rangeOf()).owner).nodeId;
}
