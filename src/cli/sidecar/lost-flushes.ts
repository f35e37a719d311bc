/**
 * What a sidecar says when its stop has lost flushes.
 */

import type { Logger } from "../../directory/replica/ports.ts";
import { CliError } from "../messages/failure.ts";
import { type RangeFields, spanText } from "./hooks.ts";

/** The plain log clips a value at 200 characters, and a hash range's span has 33. */
const RANGES_PER_LINE = 5;
const NAMED_MAX = 3;

/** Logs every range, and returns the error with which to exit. undefined: there are none. */
export function reportLostFlushes(logger: Logger, lost: readonly RangeFields[]): Error | undefined {
  if (lost.length === 0) return undefined;
  for (let at = 0; at < lost.length; at += RANGES_PER_LINE) {
    const some = lost.slice(at, at + RANGES_PER_LINE);
    const ranges = some.map(({ rangeId }) => rangeId).join();
    logger.error("flushLost", { ranges, spans: some.map(({ span }) => spanText(span)).join() });
  }
  const named = lost
    .slice(0, NAMED_MAX)
    .map(({ rangeId }) => rangeId)
    .join(", ");
  const more = lost.length > NAMED_MAX ? ` and ${lost.length - NAMED_MAX} more in the log` : "";
  const ranges = `${lost.length === 1 ? "range" : "ranges"} ${named}${more}`;
  return new CliError({
    message: `the service did not flush ${ranges}, so unsaved changes may be lost`,
    remedy:
      "signal only the sidecar (with systemd, KillMode=mixed), and make sure that the " +
      "releasing hook succeeds within --drain",
  });
}
