/**
 * The seconds of each test file, which are committed. They decide what fits into `npm test`, and
 * the longest files start first, so that none of them runs alone at the end. Every run prints its
 * slowest files, and one with RECORD_SECONDS=1 also records the times of those that passed.
 */

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import type { Plugin } from "vitest/config";
import {
  BaseSequencer,
  type Reporter,
  type TestModule,
  type TestSpecification,
  type Vitest,
} from "vitest/node";

/** One line for each file: its seconds and its path, in the order of the paths. */
export const TIMES_FILE = "test/tiers/seconds.txt";
const PRINTED_COUNT = 10;

/** It is a plugin, because a `--reporter` flag replaces the reporters of the configuration. */
export const reportFileTimes: Plugin = {
  name: "report-file-times",
  configureVitest({ vitest }) {
    const { reporters } = vitest.config;
    const isAdded = reporters.some((one) => one instanceof TimesReporter);
    if (!isAdded) reporters.push(new TimesReporter(vitest));
  },
};

class TimesReporter implements Reporter {
  readonly #vitest: Vitest;

  constructor(vitest: Vitest) {
    this.#vitest = vitest;
  }

  onTestRunEnd: NonNullable<Reporter["onTestRunEnd"]> = (modules, _errors, reason) => {
    const { root, testNamePattern } = this.#vitest.config;
    // A part of a file says nothing about the whole.
    if (reason === "interrupted" || testNamePattern !== undefined) return;
    const timeOf = (module: TestModule): [string, number] => {
      const { collectDuration, duration } = module.diagnostic();
      return [nameOf(root, module.moduleId), (collectDuration + duration) / 1_000];
    };
    if (process.env["RECORD_SECONDS"] === "1") {
      const kept = [...readTimes(root)].filter(([file]) => existsSync(path.join(root, file)));
      const all = new Map([...kept, ...modules.filter((one) => one.ok()).map(timeOf)]);
      const byPath = [...all].toSorted(([a], [b]) => (a < b ? -1 : 1));
      writeFileSync(path.join(root, TIMES_FILE), linesOf(byPath));
    }
    if (modules.length < 2) return;
    const slowest = modules.map(timeOf).toSorted(([, a], [, b]) => b - a);
    const lines = linesOf(slowest.slice(0, PRINTED_COUNT));
    this.#vitest.logger.log(`The slowest files, in seconds:\n${lines}`);
  };
}

export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const { root } = this.ctx.config;
    const times = readTimes(root);
    // A file without a time is new, and its author wants to hear of it first.
    const weightOf = ({ moduleId }: TestSpecification): number =>
      times.get(nameOf(root, moduleId)) ?? Number.MAX_VALUE;
    // A worker that runs many files is replaced whenever the project changes.
    const poolOf = ({ project: { config, name } }: TestSpecification): string =>
      `${config.sequence.groupOrder} ${config.isolate ? "" : name}`;
    return (await super.sort(files)).toSorted(
      (a, b) => poolOf(a).localeCompare(poolOf(b)) || weightOf(b) - weightOf(a),
    );
  }
}

export function readTimes(root: string): Map<string, number> {
  const lines = readFileSync(path.join(root, TIMES_FILE), "utf8").matchAll(/([\d.]+) (\S+)/g);
  return new Map([...lines].map(([, seconds, name = ""]) => [name, Number(seconds)]));
}

function linesOf(times: readonly (readonly [string, number])[]): string {
  return times.map(([name, seconds]) => `${seconds.toFixed(1).padStart(6)} ${name}\n`).join("");
}

function nameOf(root: string, file: string): string {
  return path.relative(root, file).replaceAll(path.sep, "/");
}
