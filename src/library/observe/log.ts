/**
 * The library's log. It passes lines to the application's logger, limits how often each message is
 * written, and keeps the logger's failures away from requests and leases.
 */

import type { Clock, Timers } from "../client/ports.ts";
import { Quota, QUOTA_PERIOD_MS } from "./quota.ts";
import { withoutPasswords } from "../../common/base/text/passwords.ts";

const LEVELS = ["debug", "info", "warn", "error"] as const;
const LINES_PER_PERIOD = 20;

type Level = (typeof LEVELS)[number];

/** The methods of a pino logger that the library calls. Fastify's `app.log` and `console` fit. */
export type Logger = Readonly<Record<Level, (fields: object, message: string) => unknown>>;

/** Throws a TypeError if `logger` is given and is not a logger. */
export function openLog(logger: Logger | undefined, clock: Clock, timers: Timers): Log | undefined {
  if (logger === undefined) return undefined;
  const missing = LEVELS.filter((level) => typeof (Object(logger) as Logger)[level] !== "function");
  if (missing.length === 0) return new Log(logger, clock, timers);
  throw new TypeError(`logger lacks ${missing.join(", ")}; give a pino logger, or console`);
}

export class Log {
  readonly #logger: Logger;
  readonly #timers: Timers;
  readonly #quota: Quota;
  readonly #skipped = new Map<string, { readonly level: Level; count: number }>();
  #cancelFlush: (() => void) | undefined;
  #isClosed = false;

  constructor(logger: Logger, clock: Clock, timers: Timers) {
    this.#logger = logger;
    this.#timers = timers;
    this.#quota = new Quota(clock, LINES_PER_PERIOD);
  }

  /** `message` must be one of a fixed set, because lines are limited by their message. */
  write(level: Level, message: string, fields: object): void {
    if (this.#quota.take(message)) return this.#pass(level, message, fields);
    if (this.#isClosed) return;
    const skipped = this.#skipped.get(message) ?? { level, count: 0 };
    skipped.count++;
    this.#skipped.set(message, skipped);
    this.#cancelFlush ??= this.#timers.after(QUOTA_PERIOD_MS, () => this.#flush());
  }

  /** Reports the skipped lines now, so that no timer keeps the process alive. */
  close(): void {
    this.#isClosed = true;
    this.#cancelFlush?.();
    this.#flush();
  }

  #flush(): void {
    this.#cancelFlush = undefined;
    for (const [like, { count, level }] of this.#skipped) {
      this.#pass(level, "similar lines were skipped", { like, count });
    }
    this.#skipped.clear();
  }

  #pass(level: Level, message: string, fields: object): void {
    const write = async (): Promise<unknown> =>
      await this.#logger[level](withoutPasswords(fields), message);
    // There is nowhere left to report that the logger has thrown or rejected.
    write().catch(() => {});
  }
}
