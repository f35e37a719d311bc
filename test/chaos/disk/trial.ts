/**
 * Records lives of a log store, derives crash states from the moments between their system calls,
 * starts a real store on each, and counts the verdicts.
 */

import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { assert } from "../../../src/common/base/assert.ts";
import { Prng } from "../../../src/common/base/prng.ts";
import { CRASHES, type CrashState, DAMAGES } from "./faults.ts";
import { judge, type Progress, progressOf, type Verdict } from "./judge.ts";
import { type Patch, programOf, Reopener } from "./processes.ts";
import { ALL, type Image, readImage, ReplayedDisk, writeImage } from "./replayed-disk.ts";
import { Script, type ScriptName } from "./script.ts";
import { type Call, record, runFailing } from "./strace.ts";

export interface TrialOptions {
  /** The share of the moments at which each crash, and each damage, is tried: 0 to 1. */
  readonly shares: { readonly crashes: number; readonly damages: number };
  /** The name of the one fault to try. */
  readonly only?: string;
  /** With one, the first violation ends the trial. */
  readonly patch?: Patch;
  /** At once, with the disk as it was before a store was started on it. */
  readonly onViolation?: (violation: Violation, image: Image) => void;
}

export interface Violation {
  readonly script: ScriptName;
  readonly fault: string;
  readonly where: string;
  readonly what: string;
}

interface Case extends CrashState {
  readonly fault: string;
  readonly where: string;
  readonly progress: Progress;
}

export const FAILED_APPEND = "append failed";
/** The write-ahead file of a store that was created and then opened. */
const FIRST_WAL = "data/raft/000006.log";

export class Trial {
  /** By fault. The same files are judged again when more was told of them. */
  readonly verdicts: Record<string, Record<Verdict["kind"], number>> = {};
  readonly violations: Violation[] = [];
  /** Recorded calls by kind. */
  readonly calls: Partial<Record<Call["kind"], number>> = {};
  readonly #options: TrialOptions;
  readonly #scratch = realpathSync(mkdtempSync(join(tmpdir(), "cadastre-disk-")));
  readonly #reopener: Reopener;
  /** By the hash of the files. */
  readonly #found = new Map<string, ReturnType<Reopener["reopen"]>>();
  readonly #judged = new Set<string>();

  private constructor(options: TrialOptions) {
    this.#options = options;
    this.#reopener = new Reopener(options.patch);
  }

  /** Leaves no process and no file behind. */
  static async run(options: TrialOptions, work: (trial: Trial) => Promise<void>): Promise<Trial> {
    const trial = new Trial(options);
    try {
      await work(trial);
      return trial;
    } finally {
      trial.#reopener.stop();
      rmSync(trial.#scratch, { recursive: true, force: true });
    }
  }

  /** How many different directories a store was started on. */
  get states(): number {
    return this.#found.size;
  }

  async crashLife(seed: number): Promise<void> {
    const root = this.#emptyFolder();
    const calls = record(this.#life(root, seed), root);
    const disk = new ReplayedDisk();
    for (const call of calls) {
      disk.apply(call);
      this.calls[call.kind] = (this.calls[call.kind] ?? 0) + 1;
    }
    assert(isDeepStrictEqual(disk.image(ALL), readImage(root)), "the record explains every byte");
    await this.#try(seed, casesOf(calls, Prng.fromSeed(seed), this.#options));
  }

  /** A life for each append to the write-ahead file, in which that one fails. */
  failAppends(): Promise<void> {
    return this.#try("crowded", this.#failedAppends());
  }

  *#failedAppends(): Generator<Case> {
    for (let nth = 1; ; nth++) {
      const root = this.#emptyFolder();
      const path = join(root, FIRST_WAL);
      const marks = runFailing(this.#life(root, "crowded"), { call: "write", path, nth });
      if (!marks.includes("failed")) return assert(nth > 1, "an append was made to fail");
      const [image, progress] = [readImage(root), progressOf(marks)];
      yield { fault: FAILED_APPEND, where: `append ${nth}`, image, duty: "open", progress };
    }
  }

  async #try(script: ScriptName, cases: Iterable<Case>): Promise<void> {
    const { expected } = new Script(script);
    for (const { fault, where, image, duty, progress } of cases) {
      const hash = hashOf(image);
      const key = [hash, duty, progress.isCreated, progress.told, progress.toldSecondAgo].join();
      if (this.#judged.has(key)) continue;
      this.#judged.add(key);
      const found = this.#found.get(hash) ?? this.#reopen(image);
      this.#found.set(hash, found);
      const verdict = judge(await found, duty, progress, expected);
      (this.verdicts[fault] ??= { whole: 0, flagged: 0, behind: 0, violation: 0 })[verdict.kind]++;
      if (verdict.kind !== "violation") continue;
      const violation = { script, fault, where, what: verdict.what };
      this.violations.push(violation);
      this.#options.onViolation?.(violation, image);
      if (this.#options.patch !== undefined) return;
    }
  }

  async #reopen(image: Image): ReturnType<Reopener["reopen"]> {
    const root = join(this.#scratch, `state-${this.states}`);
    writeImage(image, root);
    const found = await this.#reopener.reopen(join(root, "data"));
    rmSync(root, { recursive: true });
    return found;
  }

  #life(root: string, script: ScriptName): ReturnType<typeof programOf> {
    return programOf("life.ts", [join(root, "data"), String(script)], this.#options.patch);
  }

  #emptyFolder(): string {
    const root = join(this.#scratch, "life");
    rmSync(root, { recursive: true, force: true });
    mkdirSync(root);
    return root;
  }
}

function* casesOf(calls: readonly Call[], prng: Prng, options: TrialOptions): Generator<Case> {
  const { shares, only } = options;
  const disk = new ReplayedDisk();
  const marks: string[] = [];
  const past: Image[] = [];
  for (const [at, call] of calls.entries()) {
    disk.apply(call);
    if (call.kind === "said") marks.push(call.word);
    const progress = progressOf(marks);
    if (progress.isCreated) past.push(disk.image(ALL));
    const faults = [
      ...Object.entries(CRASHES).filter(() => prng.chance(shares.crashes)),
      ...Object.entries(DAMAGES).filter(() => progress.isCreated && prng.chance(shares.damages)),
    ];
    for (const [fault, strike] of faults) {
      const state = (only ?? fault) === fault ? strike({ disk, past, prng }) : undefined;
      if (state === undefined) continue;
      const subject = call.kind === "said" ? call.word : call.path;
      const moment = `after call ${at} (${call.kind} ${subject})`;
      yield { ...state, fault, progress, where: `${state.path ?? "the disk"} ${moment}` };
    }
  }
}

/** LevelDB's text logs are left out: their times would make states of what differs in nothing. */
export function hashOf(image: Image): string {
  const hash = createHash("sha256");
  for (const [path, content] of [...image].toSorted(([a], [b]) => (a < b ? -1 : 1))) {
    if (!/\/LOG(\.old)?$/.test(path)) hash.update(`${path} ${content.length} `).update(content);
  }
  return hash.digest("hex");
}
