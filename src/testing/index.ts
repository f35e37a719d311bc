/**
 * The public entry point cadastre/testing. `createTestCluster` runs a cluster inside a unit test,
 * on real or virtual time, and `checkRangeMover` tests a store of your own.
 */

export { Prng } from "../common/base/prng.ts";
export { checkRangeMover, type MoverUnderTest } from "./replication/check-range-mover.ts";
export { MemoryStore } from "./replication/memory-store.ts";
export { type Delivery, MemoryTransfers } from "./replication/memory-transfers.ts";
export { createTestCluster, type TestCluster, type TestClusterOptions } from "./test-cluster.ts";
export { VirtualClock } from "./virtual/virtual-clock.ts";
