/** What the recorded data hold, read in the same way by the recorder and by the tests. */

import path from "node:path";
import { fileURLToPath } from "node:url";
import type { Client } from "../../src/library/client/index.ts";
import type { EpochMemory, Span } from "../../src/library/fence/index.ts";
import type { GrantRequest } from "../../src/common/wire/api.ts";

export const DATA: string = fileURLToPath(new URL("data", import.meta.url));

/**
 * The servers' addresses are part of their data, so they must start on these ports again. Other
 * tests take theirs from 10,000 up.
 */
export const BASE_PORT = 9_870;

/** data/expected.json: what the release itself answered before its processes were killed. */
export interface Expected {
  readonly directory: Awaited<ReturnType<typeof directoryContents>>;
  /** A grant that the shard remembers by its request id, and its answer without the header. */
  readonly grant: { readonly request: GrantRequest; readonly answer: object };
  readonly node: { readonly dataUuid: string; readonly epochs: object };
  readonly values: { readonly epochs: object; readonly epoch: number };
  readonly epochFile: { readonly dataUuid: string; readonly mark: string; readonly epochs: object };
  /** By key, from the saved map of the keyspace "local". */
  readonly routes: object;
}

/** Keys on both sides of every boundary of the recorded range keyspaces. */
export const KEYS: readonly string[] = ["apple", "hazel", "pear", "walnut"];

/** Made anew at each start; some hold paths and process ids of this machine. */
const NOT_DATA = /^(LOG|LOG\.old|cluster\.json|s\d\.yaml|launcher\.lock)$/;

export function isData(file: string): boolean {
  return !NOT_DATA.test(path.basename(file));
}

/** Keyspaces, ranges and nodes, without what changes as time passes. */
export async function directoryContents(client: Client) {
  const { header, keyspaces } = await client.keyspaces.listKeyspaces({});
  const ranges = [];
  for (const { name } of keyspaces) {
    for await (const range of client.scan({ keyspace: name })) {
      ranges.push({ ...range, overlapMs: undefined });
    }
  }
  const listed = await client.directory.listNodes({});
  const nodes = listed.nodes.map((node) => ({ ...node, sessionRemainingMs: undefined }));
  return { clusterId: header.clusterId, keyspaces, ranges, nodes };
}

/** The fencing high-water mark of each key in a keyspace. */
export function epochsOf(memory: EpochMemory, keyspace: string): object {
  return Object.fromEntries(KEYS.map((key) => [key, memory.highWater(keyspace, spanOf(key))]));
}

export function spanOf(key: string): Span {
  return { startKey: Buffer.from(key), endKey: Buffer.from(`${key}\0`) };
}

/** JSON with bytes as hex. */
export function toJson(value: unknown): string {
  return JSON.stringify(
    value,
    function (this: Record<string, unknown>, name: string, converted: unknown) {
      const given = this[name];
      return given instanceof Uint8Array ? Buffer.from(given).toString("hex") : converted;
    },
    1,
  );
}
