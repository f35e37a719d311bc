/** One server's log: kept as a file, and read for what no server should have to say. */

import { appendFileSync, mkdirSync } from "node:fs";
import path from "node:path";

/** A log has one error per accident, and it is the first ones that tell of it. */
const ERRORS_MAX = 5;

export class ServerLog {
  readonly file: string;
  readonly #onError: (line: string) => void;
  #errors = 0;
  #rest = "";
  #excused: RegExp | undefined;
  #hasComplained = false;

  /** Errors are lines of level error or fatal, and what is no log line at all. */
  constructor(folder: string, serverId: number, onError: (line: string) => void) {
    this.#onError = onError;
    mkdirSync(folder, { recursive: true });
    this.file = path.join(folder, `server-${serverId}.log`);
  }

  /** Whether the present excuse was needed. */
  get hasComplained(): boolean {
    return this.#hasComplained;
  }

  /** From now on these errors are to be expected, and no others. */
  excuse(errors: RegExp | undefined): void {
    this.#excused = errors;
    this.#hasComplained = false;
  }

  hear(text: string): void {
    appendFileSync(this.file, text);
    const lines = (this.#rest + text).split("\n");
    // Killed in the middle of a line, a server leaves half of one.
    this.#rest = lines.pop() ?? "";
    for (const line of lines.filter(isError)) {
      if (this.#excused?.test(line) === true) this.#hasComplained = true;
      else if (this.#errors++ < ERRORS_MAX) this.#onError(line);
    }
  }

  /** The process is gone; what it has not finished to say is no line. */
  end(): void {
    this.#rest = "";
  }
}

function isError(line: string): boolean {
  if (line === "") return false;
  try {
    const { level } = JSON.parse(line) as { readonly level?: unknown };
    return level === "error" || level === "fatal";
  } catch {
    return true;
  }
}
