// The version, uptime and lag of each server, from one round of answers to `GetStatus`.
// The lag is that of `cadastre status`: committed entries that the server has not applied yet.
import type { Status } from "../records.tsx";

export interface ServerFigures {
  readonly version: string;
  readonly uptimeMs: number;
  /** It is taken in the group in which the server is furthest behind. */
  readonly lag: number | undefined;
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
