/**
 * A file system made of recorded calls, which knows after each what is durable.
 *
 * It promises what a journalling file system does. Data are durable by a sync of their own file
 * alone. Changes of names become durable in their order: by a sync of a folder up to the last
 * change in it, by a sync of a file up to its creation. A rename makes no data durable.
 */

import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { assert, defined } from "../../../src/common/base/assert.ts";
import type { Call } from "./strace.ts";

/** Contents by path, folders before what is in them. The buffers are shared: never change one. */
export type Image = Map<string, Buffer | "folder">;

export interface Write {
  readonly offset: number;
  readonly bytes: Buffer;
}

/** What a crash leaves of all that is not durable. */
export interface Survival {
  /** How many of so many changes of names. */
  names(count: number): number;
  /** Of one file. */
  writes(unsynced: readonly Write[]): readonly Write[];
}

export const ALL: Survival = { names: (count) => count, writes: (unsynced) => unsynced };
export const NONE: Survival = { names: () => 0, writes: () => [] };

interface File {
  /** Number of the call. */
  readonly createdAt: number;
  synced: Buffer;
  unsynced: (Write & { readonly at: number })[];
  fileBytes: number;
}

type Names = Map<string, File | "folder">;

export class ReplayedDisk {
  /** Files as they were when they were deleted. */
  readonly deleted: Image = new Map();
  #durable: Names = new Map();
  /** All names after each change that is not durable yet. */
  #changes: { readonly at: number; readonly folder: string; readonly names: Names }[] = [];
  #at = -1;

  apply(call: Call): void {
    this.#at++;
    switch (call.kind) {
      case "said":
        return;
      case "mkdir":
        return void this.#change(call.path).set(call.path, "folder");
      case "create":
        return this.#create(call.path, call.truncates);
      case "unlink":
        this.deleted.set(call.path, contentOf(this.#file(call.path), ALL));
        return void this.#change(call.path).delete(call.path);
      case "rename":
        return this.#rename(call);
      case "write": {
        const file = this.#file(call.path);
        const { bytes, offset = file.fileBytes } = call;
        file.unsynced.push({ at: this.#at, offset, bytes });
        file.fileBytes = Math.max(file.fileBytes, offset + bytes.length);
        return;
      }
      case "sync":
        return this.#sync(call.path, call.covers);
    }
  }

  /** What the next process finds if this one ends now. */
  image(survival: Survival): Image {
    const names = this.#changes[survival.names(this.#changes.length) - 1]?.names ?? this.#durable;
    return new Map(
      [...names].map(([path, file]) => [
        path,
        file === "folder" ? file : contentOf(file, survival),
      ]),
    );
  }

  get #names(): Names {
    return this.#changes.at(-1)?.names ?? this.#durable;
  }

  #create(path: string, truncates: boolean): void {
    if (this.#names.has(path)) return assert(!truncates, `${path} is never truncated`);
    const file = { createdAt: this.#at, synced: Buffer.alloc(0), unsynced: [], fileBytes: 0 };
    this.#change(path).set(path, file);
  }

  #rename({ path, to }: { readonly path: string; readonly to: string }): void {
    const moved = [...this.#names].filter(([name]) => `${name}/`.startsWith(`${path}/`));
    const names = this.#change(to);
    for (const [name, file] of moved) {
      names.delete(name);
      names.set(to + name.slice(path.length), file);
    }
  }

  #sync(path: string, covers: number): void {
    const file = path === "." || this.#names.get(path) === "folder" ? undefined : this.#file(path);
    const last = this.#changes.findLastIndex(({ at, folder }) =>
      file === undefined ? folder === path && at < covers : at === file.createdAt,
    );
    this.#durable = this.#changes[last]?.names ?? this.#durable;
    this.#changes = this.#changes.slice(last + 1);
    if (file === undefined) return;
    const covered = file.unsynced.filter(({ at }) => at < covers);
    file.synced = written(file.synced, covered);
    file.unsynced = file.unsynced.slice(covered.length);
  }

  #change(path: string): Names {
    const names = new Map(this.#names);
    this.#changes.push({ at: this.#at, folder: dirname(path), names });
    return names;
  }

  #file(path: string): File {
    const file = this.#names.get(path);
    return defined(file === "folder" ? undefined : file, `the creation of ${path} was recorded`);
  }
}

export function writeImage(image: Image, root: string): void {
  mkdirSync(root);
  for (const [path, content] of image) {
    if (content === "folder") mkdirSync(join(root, path));
    else writeFileSync(join(root, path), content);
  }
}

export function readImage(root: string): Image {
  return new Map(
    readdirSync(root, { recursive: true, encoding: "utf8" }).map((path) => {
      const absolute = join(root, path);
      return [path, statSync(absolute).isDirectory() ? "folder" : readFileSync(absolute)];
    }),
  );
}

function contentOf(file: File, survival: Survival): Buffer {
  return written(file.synced, survival.writes(file.unsynced));
}

/** What no write reaches is as before, or zero. */
function written(before: Buffer, writes: readonly Write[]): Buffer {
  if (writes.length === 0) return before;
  const ends = writes.map(({ offset, bytes }) => offset + bytes.length);
  const after = Buffer.concat([before], Math.max(before.length, ...ends));
  for (const { offset, bytes } of writes) after.set(bytes, offset);
  return after;
}
