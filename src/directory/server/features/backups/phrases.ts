/**
 * What callers are told while a restore holds grants back (law 31). The reasons are ones that
 * released clients know, and on which a storage node keeps trying to open its session.
 */

import { commandLine } from "../../../../common/base/text/command-line.ts";
import {
  generationOf,
  type Revision,
  REVISION_INDEX_LIMIT,
} from "../../../../common/base/brands.ts";
import type { Blocked } from "../../../machine/shard/restore/gate.ts";

export function generationUsedText(who: string, epoch: number): string {
  const used = generationOf(epoch as Revision);
  const cause =
    epoch % REVISION_INDEX_LIMIT === 0
      ? `knows generation ${used} from another restore, whose epochs this cluster would repeat`
      : `remembers epoch ${epoch} of generation ${used}, which this cluster did not issue`;
  const remedy = `restore again with --generation ${used + 1} or higher`;
  return `${who} ${cause}, so nothing is granted; ${remedy}`;
}

export const RESTORE_PHRASES = {
  oldLeasesRun: {
    reason: "LEASE_HELD",
    text: (): string =>
      "leases from before the restore may still run; wait, or if none does, " +
      "run `cadastre backup resume --owners-stopped`",
  },
  epochsAwaited: {
    reason: "UNTRUSTED",
    text: (id: string): string =>
      `after the restore, node ${id} may have the newest data; start it, ` +
      `or if lost, run \`${commandLine("node remove", [id], { "accept-data-loss": true })}\``,
  },
  generationUsed: {
    reason: "UNTRUSTED",
    text: (next: string): string =>
      "a storage node remembers epochs that this cluster could repeat, so nothing is granted; " +
      `restore again with --generation ${next}`,
  },
  stateLost: {
    reason: "UNTRUSTED",
    text: (id: string): string =>
      `storage node ${id} proves that the servers have lost state, so nothing is granted or ` +
      "moved; `cadastre status` has the remedy",
  },
} as const;

export function explainBlock({ reason, subject }: Blocked): { reason: string; message: string } {
  const message = RESTORE_PHRASES[reason].text(subject);
  return { reason: reason === "stateLost" ? reason : "restored", message };
}
