// Stores in temporary folders, and contexts as a node would make them.
import { onTestFinished } from "vitest";
import type { Epoch } from "../../../src/common/base/brands.ts";
import { type Key, keyToBytes } from "../../../src/common/base/key.ts";
import { WHOLE_SPAN } from "../../../src/common/base/span.ts";
import type { DataRange, RequestContext } from "../../../src/index.ts";
import {
  type LevelStore,
  type LevelStoreOptions,
  openLevelStore,
} from "../../../src/library/level/index.ts";
import { testFolder } from "../../kit/folders.ts";

export const ALL: DataRange = { namespace: "kv", span: WHOLE_SPAN };

export async function open(
  folder: string = testFolder(),
  options: LevelStoreOptions = {},
): Promise<LevelStore> {
  const store = await openLevelStore(folder, options);
  onTestFinished(() => store.close());
  return store;
}

export function at(key: Key, more: Partial<RequestContext> = {}): RequestContext {
  const keyBytes = keyToBytes(key);
  const fenceToken = { keyspace: "kv", span: WHOLE_SPAN, epoch: 1 as Epoch };
  const ids = { keyspace: "kv", epochFloor: 0, rangeId: "1.1.0", operationId: "op" };
  return { ...ids, key: String(key), keyBytes, position: keyBytes, fenceToken, ...more };
}
