/**
 * Data directories of storage nodes, in memory. A directory keeps its identity and its high-water
 * marks between openings, and is locked while it is open, as one on disk is.
 */

import { randomUUID } from "node:crypto";
import { EpochMap } from "../../library/fence/epochs/epoch-map.ts";
import {
  foreignKeyspaces,
  type Origins,
  withOrigin,
  withoutOrigins,
} from "../../library/fence/epochs/epoch-origins.ts";
import type { LineageRecord } from "../../library/fence/lineage/lineage-record.ts";
import type { NodeData } from "../../library/fence/stores/node-data.ts";
import { NodeDataError } from "../../library/fence/epochs/node-data-error.ts";

interface Directory {
  readonly dataUuid: string;
  readonly lockFile: string;
  readonly epochs: EpochMap;
  origins: Origins;
  startCount: number;
  isOpen: boolean;
  storeSerial?: number;
  storeIds?: NodeData["storeIds"];
  lineage?: LineageRecord;
}

export class MemoryNodeData {
  readonly #bootId = randomUUID();
  readonly #directories = new Map<string, Directory>();
  #fileCount = 0;

  /** Replaces a directory with a copy of one that may be on another machine, or deletes it. */
  replace(name: string, from?: MemoryNodeData, fromName: string = name): void {
    const original = from === undefined ? undefined : from.#directories.get(fromName);
    if (original === undefined) return void this.#directories.delete(name);
    const epochs = new EpochMap();
    epochs.apply({ put: [...original.epochs.marks()], drop: [] });
    const lockFile = `0:${++this.#fileCount}`;
    this.#directories.set(name, { ...original, epochs, lockFile, isOpen: false });
  }

  async open(name: string): Promise<NodeData> {
    const directory: Directory = this.#directories.get(name) ?? {
      dataUuid: randomUUID(),
      lockFile: `0:${++this.#fileCount}`,
      epochs: new EpochMap(),
      origins: new Map(),
      startCount: 0,
      isOpen: false,
    };
    if (directory.isOpen) {
      throw new NodeDataError("locked", `${name} is in use; give each node its own dataDir`);
    }
    this.#directories.set(name, directory);
    directory.isOpen = true;
    const { dataUuid, epochs, lockFile } = directory;
    return {
      dataUuid,
      start: {
        bootId: this.#bootId,
        lockFile,
        startCount: ++directory.startCount,
        lockSurvivesClose: true,
      },
      remember: async (used) => epochs.apply(epochs.changeFor(used)),
      highWater: (keyspace, span) => epochs.highWater(keyspace, span),
      lowWater: (keyspace, span) => epochs.lowWater(keyspace, span),
      marks: () => epochs.marks(),
      markedKeyspaces: () => epochs.keyspaces(),
      dropMarks: async (keyspaces, isGone) => {
        epochs.remove(epochs.marksOf(keyspaces).filter(isGone));
        const emptied = keyspaces.filter((name) => epochs.marksOf([name]).length === 0);
        directory.origins = withoutOrigins(directory.origins, emptied);
      },
      origins: {
        note: async (keyspaces, clusterId) =>
          void (directory.origins = withOrigin(directory.origins, keyspaces, clusterId)),
        foreignKeyspaces: (clusterId) => foreignKeyspaces(directory.origins, clusterId),
        dropForeign: async (keyspaces, clusterId) => {
          const foreign = foreignKeyspaces(directory.origins, clusterId);
          const dropped = keyspaces.filter((name) => foreign.includes(name));
          for (const name of dropped) epochs.forget(name);
          directory.origins = withoutOrigins(directory.origins, dropped);
        },
      },
      lineage: {
        place: name,
        stored: directory.lineage,
        write: async (record) => void (directory.lineage = record),
      },
      storeSerial: directory.storeSerial,
      storeIds: directory.storeIds,
      noteStore: async (storeSerial, storeIds) =>
        void Object.assign(directory, { storeSerial, storeIds }),
      voidProof: async () => void directory.startCount++,
      close: async () => void (directory.isOpen = false),
    };
  }
}
