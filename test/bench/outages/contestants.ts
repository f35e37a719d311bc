/**
 * This build and the last release, each with its own servers, storage nodes and client library. The
 * load is light, so both clients can run in the benchmark's process.
 */

import path from "node:path";
import { pathToFileURL } from "node:url";
import type { Fleet } from "../../../src/cli/verbs/demo/tour/fleet.ts";
import type { LocalFleet } from "../../../src/cli/verbs/demo/tour/local-fleet.ts";
import type { connect } from "../../../src/index.ts";
import { COMMITS, LAST_RELEASE, releasedBuild } from "../../kit/processes/builds.ts";
import type { Finding, Setting } from "../bench.ts";
import { OurCluster } from "../clusters/our-cluster.ts";
import { SUBJECT } from "../clusters/subject.ts";
import { atMost, type Measured, type RowHead } from "../report/results.ts";
import { median, percentile, spreadOf } from "../statistics.ts";
import { modulePath } from "../../kit/processes/module-path.ts";

export const PAUSE_ROW: Omit<RowHead, "name" | "what"> = {
  unit: "ms",
  against: `${LAST_RELEASE} (${COMMITS[LAST_RELEASE]})`,
  floor: atMost(1, "peer"),
  aim: atMost(50),
};

interface Library {
  readonly connect: typeof connect;
  readonly Fleet: typeof Fleet;
  readonly LocalFleet: typeof LocalFleet;
}

export interface Contestant extends Library {
  readonly endpoints: readonly string[];
  /** Registers what must end before the contestant's servers do. */
  readonly onEnd: (close: () => Promise<void>) => void;
}

/**
 * `measure` gets our rig, and then the release's if there is one. Each has a cluster of its own,
 * because the nodes that other scenarios leave behind would be given ranges.
 */
export async function withContestants<Rig>(
  { cleanups, say, withRelease }: Setting,
  prepare: (contestant: Contestant) => Promise<Rig>,
  measure: (rigs: readonly Rig[]) => Promise<readonly Finding[]>,
): Promise<readonly Finding[]> {
  const skip = (error: Error): void => say(`the release is SKIPPED: ${error.message}`);
  const released = withRelease && (await releasedBuild(LAST_RELEASE).catch(skip));
  const closes: (() => Promise<void>)[] = [];
  const onEnd: Contestant["onEnd"] = (close) => void closes.unshift(cleanups.add(close));
  try {
    const rigs: Rig[] = [];
    for (const { binary, root } of [SUBJECT, ...(released ? [released] : [])]) {
      const cluster = await OurCluster.start(cleanups, [], { binary });
      closes.unshift(() => cluster.stop());
      const endpoints = cluster.endpoints;
      rigs.push(await prepare({ ...(await libraryOf(root)), endpoints, onEnd }));
    }
    return await measure(rigs);
  } finally {
    for (const close of closes) await close();
  }
}

/** Takes the pauses of each contestant, in ms. */
export function pauseFinding([ours = [], peer]: readonly number[][], method: string): Finding {
  const p99 = (pausesMs: number[]): Measured => {
    return { value: percentile(pausesMs, 0.99), spread: spreadOf(pausesMs) };
  };
  const theirs = peer ? `, and ${median(peer).toFixed(0)} ms for the release` : "";
  const note =
    `${ours.length} moves, p99 of so few is the longest; ` +
    `median ${median(ours).toFixed(0)} ms${theirs}; ${method}`;
  return { ours: p99(ours), peer: peer && p99(peer), note };
}

export async function libraryOf(root: string): Promise<Library> {
  const library = {};
  for (const file of ["index.js", "cli/demo/tour/fleet.js", "cli/demo/tour/local-fleet.js"]) {
    const found = modulePath(path.join(root, "dist"), file);
    Object.assign(library, await import(pathToFileURL(found).href));
  }
  return library as Library;
}
