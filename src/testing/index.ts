/**
 * The public entry point cadastre/testing. `createTestCluster` runs a cluster inside a unit test.
 * The rest is for simulations: virtual time, networks without sockets and disks without files, with
 * faults that come from seeded generators.
 */

export { Prng } from "../base/prng.ts";
export { FaultyChannels } from "./faulty-channels.ts";
export { FaultyNetwork } from "./faulty-network.ts";
export { FaultySnapshots } from "./faulty-snapshots.ts";
export { MemoryLogStore } from "./memory-log-store.ts";
export { MemorySnapshotNetwork, MemorySnapshotStore } from "./memory-snapshots.ts";
export { MemoryNetwork } from "./memory-transport.ts";
export { checkRangeMover, type MoverUnderTest } from "./mover/check-range-mover.ts";
export { MemoryStore } from "./mover/memory-store.ts";
export { type Delivery, MemoryTransfers } from "./mover/memory-transfers.ts";
export { ProcessClock } from "./process-clock.ts";
export { createTestCluster, type TestCluster, type TestClusterOptions } from "./test-cluster.ts";
export { VirtualClock } from "./virtual-clock.ts";
export { VirtualFiles } from "./virtual-files.ts";
export { VirtualDisk } from "./virtual-disk.ts";
