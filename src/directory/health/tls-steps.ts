/**
 * Links that are cut because a server has skipped a step of turning TLS on or off. Servers whose
 * modes are two steps apart cannot dial each other, whatever the network does (decision 0105).
 */

import type { ClusterStatus } from "../../common/wire/rpcs/cluster/status.ts";
import type { Finding } from "./problems.ts";

/** The mode that is ahead, the one that is behind, and what to say of a server in the latter. */
const MISMATCHES = [
  ["prefer", undefined, "has no TLS; give it a certificate and tls.mode accept"],
  ["require", "accept", "has tls.mode accept; give it tls.mode prefer"],
] as const;

/** Replaces the remedy of a cut link if TLS modes explain it. */
export function withTlsRemedy(finding: Finding, statuses: readonly ClusterStatus[]): Finding {
  if (finding.kind !== "linkCut") return finding;
  const inMode = (mode: string | undefined): string[] =>
    statuses.filter(({ tls }) => tls?.mode === mode).map(({ header }) => String(header.serverId));
  for (const [aheadMode, behindMode, advice] of MISMATCHES) {
    const [ahead, behind] = [inMode(aheadMode), inMode(behindMode)];
    if (ahead.length === 0 || behind.length === 0) continue;
    if (![...ahead, ...behind].includes(finding.subject)) continue;
    const which = behind.includes(finding.subject) ? finding.subject : behind[0];
    const remedy = `server ${ahead[0]} has tls.mode ${aheadMode}, but server ${which} ${advice}`;
    return { ...finding, remedy };
  }
  return finding;
}
