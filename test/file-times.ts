/**
 * The time of each test file. Every run records it and prints the slowest, and the next run starts
 * the longest files first, so that none of them runs alone at the end.
 */

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import type { Plugin } from "vitest/config";
import { BaseSequencer, type Reporter, type TestSpecification, type Vitest } from "vitest/node";

/** One line for each file: its seconds and its path, the slowest first. */
export const TIMES_FILE = ".test-times.txt";
const PRINTED_COUNT = 10;

/** It is a plugin, because a `--reporter` flag replaces the reporters of the configuration. */
export const recordFileTimes: Plugin = {
  name: "record-file-times",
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
    if (reason === "interrupted" || testNamePattern !== undefined || modules.length === 0) return;
    const times = modules.map((module): [string, number] => {
      const { collectDuration, duration } = module.diagnostic();
      return [nameOf(root, module.moduleId), (collectDuration + duration) / 1_000];
    });
    const kept = [...readTimes(root)].filter(([file]) => existsSync(path.join(root, file)));
    writeFileSync(path.join(root, TIMES_FILE), linesOf(new Map([...kept, ...times])).join(""));
    if (times.length === 1) return;
    const slowest = linesOf(times).slice(0, PRINTED_COUNT).join("");
    this.#vitest.logger.log(`The slowest files, in seconds (all: ${TIMES_FILE})\n${slowest}`);
  };
}

/** `slowest` gives the order of the files whose time is not recorded yet. */
export function longestFirst(slowest: readonly string[]): typeof BaseSequencer {
  return class extends BaseSequencer {
    override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
      const { root } = this.ctx.config;
      const times = readTimes(root);
      const weightOf = ({ moduleId }: TestSpecification): number => {
        const name = nameOf(root, moduleId);
        return times.get(name) ?? (slowest.includes(name) ? 1e6 - slowest.indexOf(name) : 0);
      };
      // A worker that runs many files is replaced whenever the project changes.
      const poolOf = ({ project: { config, name } }: TestSpecification): string =>
        `${config.sequence.groupOrder} ${config.isolate ? "" : name}`;
      return (await super.sort(files)).toSorted(
        (a, b) => poolOf(a).localeCompare(poolOf(b)) || weightOf(b) - weightOf(a),
      );
    }
  };
}

function readTimes(root: string): Map<string, number> {
  const file = path.join(root, TIMES_FILE);
  const lines = (existsSync(file) ? readFileSync(file, "utf8") : "").matchAll(/([\d.]+) (.+)/g);
  return new Map([...lines].map(([, seconds, name = ""]) => [name, Number(seconds)]));
}

function linesOf(times: Iterable<readonly [string, number]>): string[] {
  return [...times]
    .toSorted(([, a], [, b]) => b - a)
    .map(([name, seconds]) => `${seconds.toFixed(1).padStart(7)} ${name}\n`);
}

function nameOf(root: string, file: string): string {
  return path.relative(root, file).replaceAll(path.sep, "/");
}
