/** The trace and the coverage counters of one seed of the data simulation. */

import { Trace } from "../runner/trace.ts";

export interface TraceOptions {
  /** Takes every line of the trace as it happens. */
  readonly print?: ((line: string) => void) | undefined;
  /** Also prints the requests, frames and disk writes whose line contains one of these texts. */
  readonly details?: readonly string[] | undefined;
}

export class Events {
  readonly coverage: Record<string, number> = {};
  readonly trace: Trace;
  readonly #nowMs: () => number;
  readonly #options: TraceOptions;

  constructor(nowMs: () => number, options: TraceOptions) {
    this.trace = new Trace(nowMs, options.print);
    this.#nowMs = nowMs;
    this.#options = options;
  }

  count(what: string): void {
    this.coverage[what] = (this.coverage[what] ?? 0) + 1;
  }

  say(line: string): void {
    this.trace.say(line);
  }

  /** Counts a fault or an operator's act, and puts it in the trace. */
  act(what: string, target = ""): void {
    this.count(what);
    this.say(`* ${what} ${target}`);
  }

  /** Details stay out of the trace's hash, so asking for them does not change it. */
  detail(words: () => string): void {
    const { details, print } = this.#options;
    if (details === undefined) return;
    const line = words();
    if (details.some((text) => line.includes(text))) print?.(`${this.#nowMs().toFixed(3)} ${line}`);
  }
}

/** Any value in one line, with bytes as text and without the padding of stored values. */
export function show(value: unknown): string {
  if (value instanceof Uint8Array) {
    const text = Buffer.from(value).toString("latin1").replaceAll("_", "");
    return `'${text.replaceAll(/[^ -~]/g, ".").slice(0, 60)}'`;
  }
  if (typeof value === "function") return "function";
  if (Array.isArray(value)) return `[${value.map(show).join(" ")}]`;
  if (typeof value !== "object" || value === null) return String(value);
  const fields = Object.entries(value).filter(([, field]) => field !== undefined);
  return `{${fields.map(([name, field]) => `${name}=${show(field)}`).join(" ")}}`;
}
