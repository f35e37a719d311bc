/**
 * The code of storage nodes and workers, which is half of the library. A process that only routes
 * never loads it.
 */

import { StorageNode } from "../join/storage-node.ts";
import { Worker } from "../work/worker.ts";

export interface Owners {
  readonly join: typeof StorageNode.join;
  readonly work: typeof Worker.start;
}

export const OWNERS: Owners = {
  join: (...given) => StorageNode.join(...given),
  work: (...given) => Worker.start(...given),
};
