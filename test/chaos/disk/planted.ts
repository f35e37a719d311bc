/**
 * Positive controls: faults planted in the store as it is loaded, each of which must be accused,
 * and of the right thing, by the judge of ordinary runs.
 */

import type { Patch } from "./processes.ts";
import { FAILED_APPEND, Trial } from "./trial.ts";

export interface Planted extends Patch {
  readonly name: string;
  /** The fault of the disk that brings it to light. */
  readonly fault: string;
  readonly accusation: RegExp;
}

const SHORT = /^silently short/;
const REFUSED = /^a sound disk is refused/;

export const PLANTED: readonly Planted[] = [
  {
    name: "batches are not synced",
    file: "src/directory/storage/level-db.ts",
    from: "{ sync: true }",
    to: "{ sync: false }",
    fault: "all unsynced lost",
    accusation: REFUSED,
  },
  {
    name: "steps are told before they are written",
    file: "src/directory/storage/log/group-commit.ts",
    from: "batch.callbacks.push(step.onDurable)",
    to: "step.onDurable()",
    fault: "process killed",
    accusation: SHORT,
  },
  {
    name: "a file is published without a sync",
    file: "src/common/disk/node-files.ts",
    from: "this.#handle.datasync()",
    to: "undefined",
    fault: "names kept, data lost",
    accusation: REFUSED,
  },
  {
    name: "a folder is not synced after a rename",
    file: "src/common/disk/node-files.ts",
    from: "await syncPath(dirname(path));",
    to: "",
    fault: "all unsynced lost",
    accusation: /^a new store/,
  },
  {
    name: "a vote does not wait for the second record",
    file: "src/directory/storage/log/acknowledged.ts",
    from: "return isUrgent;",
    to: "return false;",
    fault: "LevelDB rolled back",
    accusation: SHORT,
  },
  {
    name: "indexes are not compared with the second record",
    file: "src/directory/storage/log/acknowledged.ts",
    from: "now.index < told.index",
    to: "false",
    fault: "LevelDB rolled back",
    accusation: SHORT,
  },
  {
    name: "write-ahead files are not checked",
    file: "src/common/disk/level/torn-logs.ts",
    from: "firstBrokenWrite(file)",
    to: "undefined",
    fault: "bit of a last header flipped",
    accusation: SHORT,
  },
  {
    name: "a torn log is not cut",
    file: "src/common/disk/level/torn-logs.ts",
    from: "await truncate(path, soundBytes);",
    to: "",
    fault: "unsynced sectors lost",
    accusation: REFUSED,
  },
  {
    name: "a lost write-ahead file is not missed",
    file: "src/common/disk/level/level-files.ts",
    from: "!hasWal",
    to: "false",
    fault: "file lost",
    accusation: SHORT,
  },
  {
    name: "tables are not checked",
    file: "src/common/disk/level/level-files.ts",
    from: "findTableDamage(table)",
    to: "undefined",
    fault: "32 KiB block zeroed",
    accusation: /^neither sound nor flagged: ended by SIG/,
  },
  {
    name: "writes go on behind a failed append",
    file: "src/directory/storage/level-db.ts",
    from: "this.#lastWrite.then(write)",
    to: "write()",
    fault: FAILED_APPEND,
    accusation: REFUSED,
  },
];

const LIVES_MAX = 5;

export interface Control {
  readonly name: string;
  readonly isAccused: boolean;
  readonly states: number;
  readonly what: string;
}

export async function tryPlanted(patch: Planted): Promise<Control> {
  const options = { shares: { crashes: 1, damages: 1 }, only: patch.fault, patch };
  const { violations, states } = await Trial.run(options, async (trial) => {
    if (patch.fault === FAILED_APPEND) return trial.failAppends();
    for (let seed = 1; seed <= LIVES_MAX && trial.violations.length === 0; seed++) {
      await trial.crashLife(seed);
    }
  });
  const what = violations[0]?.what ?? "nothing";
  return { name: patch.name, isAccused: patch.accusation.test(what), states, what };
}
