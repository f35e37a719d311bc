/**
 * What a client is built from. Channels, time and randomness come in, so that it can be simulated.
 */

import type { Prng } from "../../../common/base/prng.ts";
import type { WarningLog } from "../../../common/base/text/unknown-options.ts";
import type { ChannelFactory } from "../channel.ts";
import type { Clock, Timers } from "../ports.ts";

/** Options and dependencies of a `Client`. */
export interface ClientOptions {
  /** Addresses of one or more servers. The client discovers the others from the cluster. */
  readonly endpoints: readonly string[];
  readonly channels: ChannelFactory;
  readonly clock: Clock;
  readonly timers: Timers;
  /** Source of jitter and of the default client id. Seed it differently in each process. */
  readonly prng: Prng;
  /** Unique per process, 1 to 64 characters of [A-Za-z0-9_.-]. Default: random. */
  readonly clientId?: string | undefined;
  /** Deadline of calls that set none. Default: 5,000 ms. */
  readonly defaultDeadlineMs?: number | undefined;
  /** Receives warnings of ignored options. Default: `process.emitWarning`. */
  readonly warningLog?: WarningLog | undefined;
}
