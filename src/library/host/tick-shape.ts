/**
 * Keeps `process.nextTick` fast, which Node's streams call several times for each HTTP request. If
 * a full garbage collection finds no pending tick, V8 forgets the shape of Node's tick objects.
 * When that happens before `nextTick` is optimized, it builds every later one on a slow path. Our
 * start-up causes such collections, so we keep one tick object alive (decision 0110).
 */

import { executionAsyncResource } from "node:async_hooks";

const kept: object[] = [];

export function keepTickShape(): void {
  if (kept.length === 0) process.nextTick(() => (kept[0] = executionAsyncResource()));
}
