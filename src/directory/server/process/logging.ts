// Logging of one server: a pino logger behind the `Logger` port, as JSON lines or as one short
// line per event for people. Lines are written in the background, so that a stalled or failing
// output cannot stop the server; what a process says last is written before it ends.
import pino from "pino";
import { printableLine } from "../../../common/base/text/printable.ts";
import type { Logger } from "../../replica/ports.ts";
import { standardOutput } from "./background-output.ts";
import { renderRecord } from "./log-line.ts";
import { maskPasswords } from "../../../common/base/text/passwords.ts";

export interface ServerLog extends Logger {
  /** The same log, with `component` in every line: "raft", "net", "storage". */
  component(name: string): ServerLog;
  /** What ends the process. Written before it returns; a line under way may land after it. */
  fatal(event: string, fields?: Readonly<Record<string, unknown>>): void;
  /** Resolves when every line is written, in order: never while the reader stands still. */
  drained(): Promise<void>;
}

/** Where lines go. `flushSync` writes what waits, past a line that is being written. */
export interface LogSink {
  write(line: string): void;
  flushSync(): void;
  drained(): Promise<void>;
}

export interface ServerLogOptions {
  /** Of this server, as lines begin: "s1". */
  readonly serverName: string;
  readonly level: "debug" | "info" | "warn" | "error";
  readonly format: "pretty" | "json";
  /** Standard output when left out. */
  readonly sink?: LogSink;
}

type Fields = Readonly<Record<string, unknown>>;
type Level = ServerLogOptions["level"] | "fatal";

export function createServerLog(options: ServerLogOptions): ServerLog {
  const sink = options.sink ?? standardOutput(1);
  const logger = pino(
    {
      level: options.level,
      base: { server: options.serverName },
      timestamp: () => `,"time":"${moment().iso}"`,
      formatters: { level: (label) => ({ level: label }) },
    },
    { write: (json) => writeLine(sink, json.trimEnd()) },
  );
  return new PinoLog(logger, sink, options.format);
}

class PinoLog implements ServerLog {
  readonly dropsInfo: boolean;
  readonly #logger: pino.Logger;
  readonly #sink: LogSink;
  readonly #format: ServerLogOptions["format"];
  readonly #bindings: pino.Bindings;

  constructor(logger: pino.Logger, sink: LogSink, format: ServerLogOptions["format"]) {
    this.dropsInfo = !logger.isLevelEnabled("info");
    this.#logger = logger;
    this.#sink = sink;
    this.#format = format;
    this.#bindings = logger.bindings();
  }

  debug(event: string, fields?: Fields): void {
    this.#log("debug", event, fields);
  }

  info(event: string, fields?: Fields): void {
    this.#log("info", event, fields);
  }

  warn(event: string, fields?: Fields): void {
    this.#log("warn", event, fields);
  }

  error(event: string, fields?: Fields): void {
    this.#log("error", event, fields);
  }

  fatal(event: string, fields?: Fields): void {
    this.#log("fatal", event, fields);
    this.#sink.flushSync();
  }

  component(name: string): ServerLog {
    return new PinoLog(this.#logger.child({ component: name }), this.#sink, this.#format);
  }

  drained(): Promise<void> {
    return this.#sink.drained();
  }

  #log(level: Level, event: string, fields: Fields | undefined): void {
    if (!this.#logger.isLevelEnabled(level)) return;
    if (this.#format === "json") return this.#logger[level](withFields({ event }, fields));
    const { iso: time, utcOffsetMinutes } = moment();
    const { server, component } = this.#bindings as Partial<Fields>;
    const record = withFields({ level, time, server, component, event }, fields);
    writeLine(this.#sink, renderRecord(record, utcOffsetMinutes));
  }
}

let lastMoment = { atMs: Number.NaN, iso: "", utcOffsetMinutes: 0 };

/** A batch of changes logs many lines in one millisecond, and a date is slow to format. */
function moment(): typeof lastMoment {
  const atMs = Date.now();
  if (atMs === lastMoment.atMs) return lastMoment;
  const date = new Date(atMs);
  lastMoment = { atMs, iso: date.toISOString(), utcOffsetMinutes: -date.getTimezoneOffset() };
  return lastMoment;
}

/** Written by the logger itself; a field of the same name gets an underscore. */
const OWN_KEYS: readonly string[] = ["level", "time", "server", "component", "event"];

function withFields(record: Record<string, unknown>, fields: Fields = {}): Fields {
  for (const key of Object.keys(fields)) {
    record[OWN_KEYS.includes(key) ? `${key}_` : key] = plain(fields[key]);
  }
  return record;
}

/** What JSON cannot hold, in a form that a reader can use. */
function plain(value: unknown): unknown {
  if (value instanceof Error) {
    const { name, message, stack, cause } = value;
    return { name, message, stack, ...(cause === undefined ? {} : { cause: plain(cause) }) };
  }
  if (value instanceof Date) return value.toJSON();
  if (value instanceof Uint8Array) return Buffer.from(value).toString("hex");
  return typeof value === "bigint" ? value.toString() : value;
}

/** JSON leaves DEL, C1 and bidi controls as they are, so both forms are escaped here. */
function writeLine(sink: LogSink, text: string): void {
  sink.write(`${printableLine(maskPasswords(text))}\n`);
}
