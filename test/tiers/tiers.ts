/**
 * The tier of every test file, and the way in which it runs (decision 0030). `npm test` runs the
 * quick tier, `npm test -- --gate` adds the gate's, and `npm run verify` runs the rest.
 */

import { fileURLToPath } from "node:url";
import { filesUnder } from "../tidy/source.ts";
import { isAmong, SLOW_TESTS } from "./slow-tests.ts";

export type Tier = "quick" | "gate" | "verify";
export type Kind = "cores" | "unit" | "processes" | "busy";

export const ROOT: string = fileURLToPath(new URL("../..", import.meta.url));

/** The quickest unit tests are in `npm test`, up to this share of the seconds of the gate's. */
const QUICK_SHARE = 0.12;

export const LISTS = {
  /** These start real servers. */
  processes: "integration compat",
  /** These keep the processors busy, and so run one at a time. */
  busy: `integration/bench integration/chaos/harness integration/chaos/one-minute
    integration/chaos/short integration/cli/manual integration/counters integration/demo/balance
    integration/demo/large-move integration/deploy/compose integration/deploy/helm
    integration/deploy/helm-rollout integration/deploy/kube-apiserver integration/deploy/systemd
    integration/history
    integration/members/operators-path integration/sidecar-load integration/soak integration/stop
    integration/storage/real-disks integration/watchers integration/drill
    integration/state-ledger integration/upgrade/level-upgrade`,
  /** In a worker that has run other tests V8 has seen too many shapes, and is slower by half. */
  cores: "sim/raft/raft-network",
  /** The main job on real processes, and what is most likely to differ on another Node. */
  alwaysQuick: `integration/demo/tour integration/grpc/unary integration/grpc/watch
    private-members`,
  /** These need more than Node and npm. */
  neverQuick: `chaos/host/instruments cli/ci-run library/fence/stores/node-data
    cli/importers/samples tiers/selection`,
} as const;

export function testFiles(): string[] {
  return filesUnder(ROOT, "test").filter((file) => file.endsWith(".test.ts"));
}

export function kindOf(file: string): Kind {
  const kinds = ["cores", "busy", "processes"] as const;
  return kinds.find((kind) => isAmong(file, LISTS[kind])) ?? "unit";
}

export function isSlow(file: string): boolean {
  return SLOW_TESTS.some(({ tests }) => isAmong(file, tests));
}

export function tiersOf(
  files: readonly string[],
  seconds: ReadonlyMap<string, number>,
): Record<Tier, string[]> {
  const landing = files.filter((file) => !isSlow(file));
  const units = landing.filter((one) => kindOf(one) === "unit" && !isAmong(one, LISTS.neverQuick));
  const chosen = withinBudget(units, (file) => seconds.get(file) ?? 0);
  const isQuick = (file: string): boolean => chosen.has(file) || isAmong(file, LISTS.alwaysQuick);
  return {
    quick: landing.filter(isQuick),
    gate: landing.filter((file) => !isQuick(file)),
    verify: files.filter(isSlow),
  };
}

const PART = /^test\/((common|directory|library)\/)?[^/]+/;

/** Each part gets its quickest file in, so that none goes untested. */
function withinBudget(files: readonly string[], secondsOf: (file: string) => number): Set<string> {
  let left = QUICK_SHARE * files.reduce((sum, file) => sum + secondsOf(file), 0);
  const chosen = new Set<string>();
  const parts = new Set<string | undefined>();
  for (const file of files.toSorted((a, b) => secondsOf(a) - secondsOf(b))) {
    const part = PART.exec(file)?.[0];
    left -= secondsOf(file);
    if (left >= 0 || !parts.has(part)) chosen.add(file);
    parts.add(part);
  }
  return chosen;
}
