/**
 * The commands of a shard without which an owner stops serving. They never wait behind other work
 * (law 36).
 */

import type { ShardRequest } from "../../machine/shard/commands.ts";

export function keepsLease({ command }: ShardRequest): boolean {
  return command.kind === "renew" || command.kind === "accept" || command.kind === "reportCopies";
}
