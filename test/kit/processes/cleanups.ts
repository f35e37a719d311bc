/**
 * What has to be undone at the end, whatever the end is: processes that were started, folders that
 * were made. Everything is entered here the moment it exists, and undone last first.
 */

import { mkdtempSync, readdirSync } from "node:fs";
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { until } from "./waiting.ts";

type Undo = () => Promise<void> | void;

export class Cleanups {
  readonly #undos: Undo[] = [];
  #running: Promise<void> | undefined;

  /** Answers how to undo it earlier; each is undone once. */
  add(undo: Undo): () => Promise<void> {
    this.#undos.push(undo);
    return async () => {
      const at = this.#undos.indexOf(undo);
      if (at === -1) return;
      this.#undos.splice(at, 1);
      await undo();
    };
  }

  /** Undoes everything, all of it even when one of them fails. May be called more than once. */
  run(): Promise<void> {
    this.#running ??= this.#runAll().finally(() => (this.#running = undefined));
    return this.#running;
  }

  async #runAll(): Promise<void> {
    const errors: unknown[] = [];
    for (let undo = this.#undos.pop(); undo !== undefined; undo = this.#undos.pop()) {
      try {
        await undo();
      } catch (error) {
        errors.push(error);
      }
    }
    if (errors.length > 0) throw new AggregateError(errors, "not everything could be undone");
  }
}

/** The processes for which a test has named no other owner. */
export const TEST_PROCESSES: Cleanups = new Cleanups();
const TEST_FOLDERS = new Cleanups();

/** Ends the processes and folders of the tests so far. setup.ts calls it after each file. */
export async function cleanUp(): Promise<void> {
  await TEST_PROCESSES.run();
  await TEST_FOLDERS.run();
}

/** A folder that `cleanUp` removes. Its name has a space, as the paths of users have. */
export function freshFolder(): string {
  return temporaryFolder("a folder", TEST_FOLDERS);
}

export function temporaryFolder(name: string, cleanups: Cleanups): string {
  const folder = mkdtempSync(path.join(tmpdir(), `${prefixOf(process.pid)}${name}-`));
  cleanups.add(() => remove(folder));
  return folder;
}

/** Removes the temporary folders of a process that could not do so itself. */
export async function removeFoldersOf(pid: number): Promise<void> {
  const names = readdirSync(tmpdir()).filter((name) => name.startsWith(prefixOf(pid)));
  for (const name of names) await remove(path.join(tmpdir(), name));
}

function prefixOf(pid: number): string {
  return `cadastre-test-${pid}-`;
}

/** It tries for 20 s, because the servers of a killed `cadastre dev` write until they notice. */
async function remove(folder: string): Promise<void> {
  const isRemoved = () =>
    rm(folder, { recursive: true, force: true }).then(
      () => true,
      () => false,
    );
  await until(isRemoved, `${folder} can be removed`);
}
