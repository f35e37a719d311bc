// Standard output and error of a process that serves. Text is written from the thread pool, so a
// slow reader cannot stall the event loop. Text that cannot be written (a full disk, a closed pipe,
// too long a backlog) is dropped, and the next write is tried anew, so logging recovers by itself.
import { write, writeSync } from "node:fs";

/** Text that waits for a reader; beyond this many bytes new text is dropped. */
const BACKLOG_BYTES_MAX = 4 * 1024 * 1024;
/** A full pipe is tried again after 1 ms, and after twice as long each time, up to this. */
const RETRY_MS_MAX = 20;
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
  /** A write has failed because the pipe's reader has gone. */
  hasLostReader = false;
  readonly #fd: number;
  #onFirstLoss: ((cause: string) => void) | undefined;
  /** The backlog is what earlier writes have left, and then the text that came since. */
  readonly #rests: Buffer[] = [];
  #text = "";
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
  write(text: string | Buffer): void {
    const length = Buffer.byteLength(text);
    if (this.#unwrittenBytes + length > BACKLOG_BYTES_MAX) {
      return this.#reportLoss("its reader is too slow");
    }
    if (typeof text === "string") this.#text += text;
    else {
      this.#rests.push(Buffer.concat([Buffer.from(this.#text), text]));
      this.#text = "";
    }
    this.#unwrittenBytes += length;
    this.#pumping ??= Promise.resolve().then(() => this.#pump());
  }

  /** One attempt to write the backlog now. A write that is under way may land after it. */
  flushSync(): void {
    if (!this.#hasBacklog()) return;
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
    let retryMs = 1;
    while (this.#hasBacklog()) {
      // A pipe takes little at a time, so a long rest is not copied for each write.
      const bytes = (this.#isTorn ? undefined : this.#rests.shift()) ?? this.#takeBacklog();
      const result = await new Promise<number | NodeJS.ErrnoException>((resolve) => {
        write(this.#fd, bytes, (error, written) => resolve(error ?? written));
      });
      if (typeof result === "number") {
        this.#settle(bytes, result);
        retryMs = 1;
      } else if (result.code === "EAGAIN") {
        this.#settle(bytes, 0);
        // Unreferenced: a reader that stands still must not keep a stopped process alive.
        await new Promise((resolve) => setTimeout(resolve, retryMs).unref());
        retryMs = Math.min(2 * retryMs, RETRY_MS_MAX);
      } else {
        this.hasLostReader ||= result.code === "EPIPE";
        this.#drop(bytes, result.code ?? result.message);
      }
    }
    this.#pumping = undefined;
  }

  #hasBacklog(): boolean {
    return this.#rests.length > 0 || this.#text !== "";
  }

  #takeBacklog(): Buffer {
    const pieces = [...this.#rests.splice(0), Buffer.from(this.#text)];
    this.#text = "";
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
    if (written < bytes.length) this.#rests.unshift(bytes.subarray(written));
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
