/**
 * How a process without a node id is named in the reports that it sends to the cluster.
 */

import { hostname } from "node:os";
import { NAME_CHARS_MAX } from "../../common/wire/limits.ts";

/** Tells an operator where to look for a gateway or a client, which has no id. */
export function processName(): string {
  const machine = hostname().replace(/[^\w.-]/g, "_");
  return `${machine.slice(0, NAME_CHARS_MAX)}, pid ${process.pid}`;
}
