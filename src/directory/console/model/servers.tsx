// The state of each server, and its version, uptime and lag from one round of `GetStatus`.
// The lag is that of `cadastre status`: committed entries that the server has not applied yet.
import { isQuarantine } from "../../../common/base/verdict.ts";
import { quarantineIn } from "../../health/quarantine.ts";
import type { Cluster, Status } from "../records.tsx";

const SERVER_STATES: ReadonlyMap<string, string> = new Map([
  ["serverDown", "out of service"],
  ["diskHung", "disk hangs"],
  ["diskSlow", "slow disk"],
  ["serverStalls", "keeps pausing"],
  ["linkCut", "cut off from a peer"],
  ["linkSlow", "slow link"],
  ["renewalsLate", "behind with renewals"],
]);

export interface ServerFigures {
  readonly version: string;
  readonly uptimeMs: number;
  /** It is taken in the group in which the server is furthest behind. */
  readonly lag: number | undefined;
}

/** An inactive server and its peers reject each other, so its connections say nothing of them. */
export function serverState(
  { health, status, statusAsOfMs }: Pick<Cluster, "health" | "status" | "statusAsOfMs">,
  { reachable, serverId }: { readonly serverId: number; readonly reachable: boolean },
): string {
  if (status === undefined || statusAsOfMs !== undefined) return "unknown";
  if (status.abstention !== undefined) {
    if (serverId !== status.header.serverId) return "unknown";
    const { details, reason } = status.abstention;
    return quarantineIn(details) === undefined ? `inactive (${reason})` : "quarantined";
  }
  const found = health?.problems.find(
    ({ kind, subject }) => SERVER_STATES.has(kind) && subject === String(serverId),
  );
  if (found !== undefined && isQuarantine(found)) return "quarantined";
  const isDown = found === undefined || found.kind === "serverDown";
  if (isDown && !reachable) return "unreachable";
  return SERVER_STATES.get(found?.kind ?? "") ?? "reachable";
}

/** Each answer counts for the server that signed it, whichever server was asked. */
export function serverFigures(answers: readonly Status[]): Map<number, ServerFigures> {
  const views = answers.flatMap(activeGroups);
  const lagOf = (status: Status): number | undefined => {
    const lags = activeGroups(status).map(({ appliedIndex, group }) => {
      const ofGroup = views.filter((view) => view.group === group);
      const term = Math.max(...ofGroup.map((view) => Number(view.term)));
      // Without its leader's answer, the group may have committed any number of further entries.
      if (!ofGroup.some((view) => view.role === "leader" && Number(view.term) === term)) return NaN;
      return Math.max(...ofGroup.map((view) => Number(view.commitIndex))) - Number(appliedIndex);
    });
    return lags.length === 0 || lags.some(Number.isNaN) ? undefined : Math.max(0, ...lags);
  };
  return new Map(
    answers.map((status) => [
      status.header.serverId,
      { version: status.productVersion, uptimeMs: Number(status.uptimeMs), lag: lagOf(status) },
    ]),
  );
}

function activeGroups({ abstention, groups }: Status): Status["groups"] {
  return abstention === undefined ? groups.filter(({ removed }) => !removed) : [];
}
