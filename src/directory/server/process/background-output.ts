// Standard output and error of a process that serves. Text is written from the thread pool, so a
// slow reader cannot stall the event loop. Text that cannot be written (a full disk, a closed pipe,
// too long a backlog) is dropped, and the next write is tried anew, so logging recovers by itself.
import { write, writeSync } from "node:fs";

/** Text that waits for a reader; beyond this many bytes new text is dropped. */
const BACKLOG_BYTES_MAX = 4 * 1024 * 1024;
/** How soon a full pipe is tried again. */
const RETRY_MS = 20;
const LINE_FEED = 0x0a;

const outputs = new Map<number, BackgroundOutput>();

/** The one writer of standard output (1) or standard error (2), so that lines keep their order. */
export function standardOutput(fd: 1 | 2): BackgroundOutput {
  const known = outputs.get(fd);
  if (known !== undefined) return known;
  const output = new BackgroundOutput(fd, (cause) => {
    if (fd === 2) return;
    const effect = "output is being dropped, and the process keeps running";
    standardOutput(2).write(`cadastre: cannot write to standard output (${cause}); ${effect}.\n`);
  });
  outputs.set(fd, output);
  process.once("exit", () => output.flushSync());
  return output;
}

export class BackgroundOutput {
  readonly #fd: number;
  #onFirstLoss: ((cause: string) => void) | undefined;
  readonly #backlog: Buffer[] = [];
  /** Of the backlog and of the write under way. */
  #unwrittenBytes = 0;
  #endsMidLine = false;
  /** The rest of the last line was dropped, so the next text must begin on a new line. */
  #isTorn = false;
  #pumping: Promise<void> | undefined;

  constructor(fd: number, onFirstLoss: (cause: string) => void) {
    this.#fd = fd;
    this.#onFirstLoss = onFirstLoss;
  }

  /** Never blocks and never throws. */
  write(text: string): void {
    const bytes = Buffer.from(text);
    if (this.#unwrittenBytes + bytes.length > BACKLOG_BYTES_MAX) {
      return this.#reportLoss("its reader is too slow");
    }
    this.#backlog.push(bytes);
    this.#unwrittenBytes += bytes.length;
    this.#pumping ??= Promise.resolve().then(() => this.#pump());
  }

  /** One attempt to write the backlog now. A write that is under way may land after it. */
  flushSync(): void {
    if (this.#backlog.length === 0) return;
    const bytes = this.#takeBacklog();
    try {
      this.#settle(bytes, writeSync(this.#fd, bytes));
    } catch {
      this.#settle(bytes, 0);
    }
  }

  /** Resolves when all text is written or dropped: never while the reader stands still. */
  drained(): Promise<void> {
    return this.#pumping ?? Promise.resolve();
  }

  async #pump(): Promise<void> {
    while (this.#backlog.length > 0) {
      const bytes = this.#takeBacklog();
      const result = await new Promise<number | NodeJS.ErrnoException>((resolve) => {
        write(this.#fd, bytes, (error, written) => resolve(error ?? written));
      });
      if (typeof result === "number") {
        this.#settle(bytes, result);
      } else if (result.code === "EAGAIN") {
        this.#settle(bytes, 0);
        // Unreferenced: a reader that stands still must not keep a stopped process alive.
        await new Promise((resolve) => setTimeout(resolve, RETRY_MS).unref());
      } else {
        this.#drop(bytes, result.code ?? result.message);
      }
    }
    this.#pumping = undefined;
  }

  #takeBacklog(): Buffer {
    const pieces = this.#backlog.splice(0);
    if (this.#isTorn) {
      this.#isTorn = false;
      this.#unwrittenBytes++;
      pieces.unshift(Buffer.of(LINE_FEED));
    }
    return pieces.length === 1 && pieces[0] !== undefined ? pieces[0] : Buffer.concat(pieces);
  }

  /** What was not written goes first next time. */
  #settle(bytes: Buffer, written: number): void {
    this.#unwrittenBytes -= written;
    if (written > 0) this.#endsMidLine = bytes[written - 1] !== LINE_FEED;
    if (written < bytes.length) this.#backlog.unshift(bytes.subarray(written));
  }

  #drop(bytes: Buffer, cause: string): void {
    this.#unwrittenBytes -= bytes.length;
    this.#isTorn = this.#endsMidLine;
    this.#reportLoss(cause);
  }

  #reportLoss(cause: string): void {
    this.#onFirstLoss?.(cause);
    this.#onFirstLoss = undefined;
  }
}
