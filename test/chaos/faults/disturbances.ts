/** Everything that chaos can do to a cluster, by name. */

import type { Disturbance } from "./disturbance.ts";
import { DISK_FAULTS } from "../host/disk-faults.ts";
import { TIME_FAULTS } from "../host/time-faults.ts";
import { NETWORK_FAULTS } from "./network-faults.ts";
import { OPERATIONS } from "../operations.ts";
import { PROCESS_FAULTS } from "./process-faults.ts";

export const DISTURBANCES: readonly Disturbance[] = [
  ...PROCESS_FAULTS,
  ...DISK_FAULTS,
  ...TIME_FAULTS,
  ...NETWORK_FAULTS,
  ...OPERATIONS,
];
