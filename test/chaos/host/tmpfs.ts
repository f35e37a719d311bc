/**
 * A small file system that can be filled. It is unmounted at once and lives on by a descriptor of
 * this process, so that no end of a run, not even SIGKILL, leaves a mount behind.
 */

import { execFileSync } from "node:child_process";
import { closeSync, mkdtempSync, openSync, rmdirSync, rmSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import { fillWithBallast } from "../../integration/storage/small-disk.ts";

/** Two write-ahead files of a full write buffer each, and as much again. */
const SIZE_MIB = 128;
const QUIET = { stdio: "pipe" } as const;

export class Tmpfs {
  readonly dir: string;
  readonly #descriptor: number;

  /** Throws where this user may not mount. */
  constructor() {
    const point = mkdtempSync(path.join(os.tmpdir(), "cadastre-tmpfs-"));
    try {
      this.#descriptor = mountUnseen(point);
    } finally {
      rmdirSync(point);
    }
    this.dir = `/proc/${process.pid}/fd/${this.#descriptor}`;
  }

  fill(): void {
    fillWithBallast(path.join(this.dir, "ballast"));
  }

  free(): void {
    rmSync(path.join(this.dir, "ballast"));
  }

  release(): void {
    closeSync(this.#descriptor);
  }
}

function mountUnseen(point: string): number {
  execFileSync("mount", ["-t", "tmpfs", "-o", `size=${SIZE_MIB}m`, "tmpfs", point], QUIET);
  try {
    return openSync(point, "r");
  } finally {
    execFileSync("umount", ["--lazy", point], QUIET);
  }
}
