/**
 * What callers are told while a restore holds grants back (law 31). The reasons are ones that
 * released clients know, and on which a storage node keeps trying to open its session.
 */

import { generationOf, type Revision } from "../../base/brands.ts";

export function generationUsedText(who: string, epoch: number): string {
  const used = generationOf(epoch as Revision);
  return (
    `${who} remembers epoch ${epoch} of generation ${used}, which this cluster did not issue, so ` +
    `nothing is granted; restore again with --generation ${used + 1} or higher`
  );
}

export const RESTORE_PHRASES = {
  oldLeasesRun: {
    reason: "LEASE_HELD",
    text: (): string =>
      "the cluster was restored, and waits for the old cluster's leases to end; if no owner " +
      "still serves, run `cadastre backup resume --owners-stopped`",
  },
  epochsAwaited: {
    reason: "UNTRUSTED",
    text: (id: string): string =>
      `the cluster was restored, and storage node ${id} may have the newest local data; start ` +
      "it so that it reports its epochs, or run `cadastre backup resume --accept-data-loss`",
  },
  generationUsed: {
    reason: "UNTRUSTED",
    text: (epoch: string): string => generationUsedText("a storage node", Number(epoch)),
  },
} as const;
