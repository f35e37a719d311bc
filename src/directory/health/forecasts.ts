/**
 * What is about to run out on a server: disk space, descriptors, memory, CPU or its certificate.
 * Failing backups also harm nothing until they are needed. The server reports its measurements in
 * its status, and these functions judge them.
 */

import { ROOT_GROUP } from "../../common/base/brands.ts";
import { diskSpaceText, isDiskLow, MIB } from "../../common/base/room.ts";
import { durationToText } from "../../common/base/text/duration-text.ts";
import type { ClusterStatus } from "../../common/wire/api.ts";
import type { CertificateEnd, ResourceUsage } from "../../common/wire/rpcs/cluster/status.ts";
import type { Finding } from "./problems.ts";
import { SERVER_SUBJECT } from "./words/phrases.ts";

const FULL_PERCENT = 90;
/** V8 gives up before its limit, when collections free too little of a heap that is this full. */
const HEAP_FULL_PERCENT = 75;

export function forecasts(status: ClusterStatus): Finding[] {
  const { backupFailure, disk, header, tls, usage = [] } = status;
  const subject = `${SERVER_SUBJECT}${header.serverId}`;
  const findings = usage.flatMap((one) => usageFinding(String(header.serverId), one) ?? []);
  if (disk !== undefined && isDiskLow(disk)) {
    const cause = `its data directory has ${diskSpaceText(disk)}`;
    findings.push({ kind: "diskLow", subject, cause });
  }
  if (backupFailure !== undefined) {
    findings.push({ kind: "backupsFail", subject: String(header.serverId), cause: backupFailure });
  }
  if (tls?.certificateEnd) findings.push(certificateFinding(subject, tls.certificateEnd));
  return [...findings, ...leaderFindings(status)];
}

/** Every node turns to a shard's next leader at once, which takes about twice the idle CPU. */
function* leaderFindings(status: ClusterStatus): Generator<Finding> {
  const { groups, header, renewalWaitMs, usage = [] } = status;
  const subject = String(header.serverId);
  if (renewalWaitMs !== undefined) {
    const cause = `they have waited there for up to ${durationToText(renewalWaitMs)}`;
    yield { kind: "renewalsLate", subject, cause };
  }
  const cpu = usage.find(({ resource }) => resource === "cpu");
  const isLeader = groups.some(({ group, role }) => group !== ROOT_GROUP && role === "leader");
  if (cpu === undefined || !isLeader || 2 * cpu.used <= cpu.limit) return;
  const used = cpu.used / 1_000;
  const limit = cpu.limit / 1_000;
  const cause = `it leads a shard, and at its quietest uses ${used} of its ${limit} cores`;
  yield { kind: "cpuLow", subject, cause };
}

export function certificateFinding(subject: string, end: CertificateEnd): Finding {
  const kind = "certificateExpiring";
  const { isIssuer, remainingMs } = end;
  const when = remainingMs === 0 ? "has expired" : `expires in ${durationToText(remainingMs)}`;
  if (!isIssuer) return { kind, subject, cause: `it ${when}` };
  const remedy = "renew or replace its CA, as docs/operate/secure.md#rotate-certificates describes";
  return { kind, subject, cause: `its CA or an intermediate ${when}`, remedy };
}

/** A resource that only a later release measures is ignored. */
function usageFinding(subject: string, usage: ResourceUsage): Finding | undefined {
  const { limit, resource, used } = usage;
  const fullPercent = resource === "heap" ? HEAP_FULL_PERCENT : FULL_PERCENT;
  if (100 * used < fullPercent * limit) return undefined;
  const bytes = `${Math.round(used / MIB)} of ${Math.round(limit / MIB)} MiB`;
  switch (resource) {
    case "descriptors":
      return { kind: "descriptorsLow", subject, cause: `${used} of ${limit} are open` };
    case "connections": {
      const cause = `clients have ${used} of the ${limit} connections that it admits`;
      const remedy =
        "look for a client that leaks connections, or restart it with a higher `ulimit -n` and " +
        "limits.connectionsMax";
      return { kind: "descriptorsLow", subject, cause, remedy };
    }
    case "heap": {
      const cause = `its heap holds ${bytes} after a full collection`;
      const remedy = "restart it with a higher --max-old-space-size in NODE_OPTIONS";
      return { kind: "memoryLow", subject, cause, remedy };
    }
    case "cgroup":
      return { kind: "memoryLow", subject, cause: `its cgroup uses ${bytes}` };
    default:
      return undefined;
  }
}
