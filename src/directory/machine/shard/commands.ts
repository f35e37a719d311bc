/**
 * What can be asked of a metadata shard. The feature modules declare the commands.
 */

import type { MachineRequest } from "../common/feature.ts";

/** Each feature module adds one member to this interface, and features.ts lists the module. */
export interface ShardFeatures {}

export type ShardCommand = ShardFeatures[keyof ShardFeatures]["command"];
export type ShardRequest = MachineRequest<ShardCommand>;
