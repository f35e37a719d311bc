/**
 * Ranges of a keyspace that the node did not join for. A grant, an import or a restart with other
 * keyspaces can bring them, and usually by mistake.
 */

import type { RangeParticipant } from "../fence/participant.ts";
import type { JoinOptions } from "./join-options.ts";
import type { NodeParts } from "./open-node.ts";

/** One grant can bring many ranges, so one warning stands for all those within this time. */
const QUIET_MS = 60_000;

export function hasJoined({ keyspaces }: JoinOptions, keyspace: string): boolean {
  return keyspaces === "all" || keyspaces?.includes(keyspace) === true;
}

export function misplacedRangeWarner(
  { host, options }: NodeParts,
  warn: (error: Error) => void,
): RangeParticipant {
  let warnedAtMs = -Infinity;
  return {
    onLease({ range: { keyspace, rangeId } }, lease) {
      if (lease !== "held" || hasJoined(options, keyspace)) return;
      const nowMs = host.clock.nowMs();
      if (nowMs - warnedAtMs < QUIET_MS) return;
      warnedAtMs = nowMs;
      const what = `node ${options.id} owns range ${rangeId} of keyspace ${keyspace}`;
      warn(new Error(`${what}, which it did not join for; grant it to a node of that keyspace`));
    },
  };
}
