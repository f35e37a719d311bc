/**
 * The public entry point cadastre/testing. `createTestCluster` runs a cluster inside a unit test.
 * The rest is for simulations: virtual time, networks without sockets and disks without files, with
 * faults that come from seeded generators.
 */

export { Prng } from "../common/base/prng.ts";
export { FaultyChannels } from "./faulty-channels.ts";
export { FaultyNetwork } from "./faulty-network.ts";
export { FaultySnapshots } from "./faulty-snapshots.ts";
export { MemoryLogStore } from "./memory/memory-log-store.ts";
export { MemorySnapshotNetwork, MemorySnapshotStore } from "./memory/memory-snapshots.ts";
export { MemoryNetwork } from "./memory/memory-transport.ts";
export { checkRangeMover, type MoverUnderTest } from "./replication/check-range-mover.ts";
export { MemoryStore } from "./replication/memory-store.ts";
export { type Delivery, MemoryTransfers } from "./replication/memory-transfers.ts";
export { ProcessClock } from "./virtual/process-clock.ts";
export { createTestCluster, type TestCluster, type TestClusterOptions } from "./test-cluster.ts";
export { VirtualClock } from "./virtual/virtual-clock.ts";
export { VirtualFiles } from "./virtual/virtual-files.ts";
export { VirtualDisk } from "./virtual/virtual-disk.ts";
