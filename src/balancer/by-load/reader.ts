/**
 * Turns a leader's load windows into the planner's resource vectors.
 */

import { NO_USAGE, REPORT_EVERY_MS, RESOURCES, type Usage } from "../../base/usage.ts";
import { LOAD_WINDOW_MS, type Loads } from "../load/loads.ts";
import type { LoadReader } from "./advisor.ts";
import type { Vector } from "./types.ts";

/** A node that uses less of a resource is not worth relieving of it. */
const NOISE: Usage = {
  requests: 10,
  readCpuMicros: 10_000,
  writeCpuMicros: 10_000,
  logBytes: 2 ** 17,
  networkBytes: 2 ** 17,
  storedBytes: 2 ** 30,
  compactionDebtBytes: 2 ** 30,
};

const vectorOf = (usage: Usage): Vector => RESOURCES.map((resource) => usage[resource]);

const IDLE: ReturnType<LoadReader["read"]> = {
  mean: vectorOf(NO_USAGE),
  floor: vectorOf(NO_USAGE),
  splitKeys: [],
  hottestKeyShare: 0,
  isAppendOnly: false,
  bytes: 0,
};

export function loadReader(current: () => Loads): LoadReader {
  return {
    noise: vectorOf(NOISE),
    read(rangeId, ownerId, ageMs) {
      const loads = current();
      if (!loads.isWarm() || loads.ofNode(ownerId) === undefined) return undefined;
      const load = loads.ofRange(rangeId);
      // Nodes leave idle ranges out of their reports.
      if (load === undefined) return ageMs >= 3 * REPORT_EVERY_MS ? IDLE : undefined;
      if (!load.isFull && ageMs < LOAD_WINDOW_MS) return undefined;
      return {
        mean: vectorOf(load.rates),
        floor: vectorOf(load.floor),
        splitKeys: load.splitKeys,
        hottestKeyShare: load.hotKeys[0]?.share ?? 0,
        isAppendOnly: load.isAppendOnly,
        bytes: load.rates.storedBytes,
      };
    },
  };
}
