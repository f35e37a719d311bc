/**
 * The judge of a round, when it is over: everything that was told to anybody must fit the map that
 * one watch has seen at every revision. The checkers are those of the simulation and of the judge
 * of histories; here is only what brings them together.
 */

import type { WatchInput } from "../../../src/library/client/requests.ts";
import type {
  Header,
  LookupAnswer,
  ReadOptions,
  WatchFrame,
} from "../../../src/common/wire/api.ts";
import { firstStatesOf, judgeBlackBox } from "../history/black-box.ts";
import { Floors } from "../history/floors.ts";
import { judge, type Operation, revisionOf } from "../history/judge.ts";
import { ReadsChecker } from "../../sim/checkers/raft/p14-reads.ts";
import { WatchChecker } from "../../sim/checkers/p20-watch.ts";
import { type Violation, violationOf } from "./violation.ts";
import type { WitnessedMap } from "./witnessed-map.ts";

/** A read as it was asked for and answered. */
export interface ReadSeen {
  readonly client: string;
  readonly method: "lookup" | "lookupBatch" | "getRange" | "listRanges";
  readonly request: { readonly read: ReadOptions; readonly pageToken?: string };
  readonly answer: { readonly header: Header };
  readonly startedAt: number;
  readonly endedAt: number;
  /** By a single server's word, not through the client's library. */
  readonly isDirect: boolean;
}

/** What one watcher was told, each watch that it has begun anew on its own. */
export interface WatchSeen {
  readonly watcher: string;
  readonly scope: WatchInput;
  readonly frames: readonly WatchFrame[];
}

export interface RoundSeen {
  readonly map: WitnessedMap;
  readonly operations: readonly Operation[];
  readonly reads: readonly ReadSeen[];
  readonly watches: readonly WatchSeen[];
}

/** Of one check more would say nothing new. */
const VIOLATIONS_MAX = 5;

export function judgeRound({ map, operations, reads, watches }: RoundSeen): readonly Violation[] {
  const history = [...operations, ...reads.flatMap(readToLookups)];
  return [
    ...map.violations.slice(0, VIOLATIONS_MAX),
    ...judge(history, map.witness)
      .slice(0, VIOLATIONS_MAX)
      .map((what): Violation => ({ check: "positions", what })),
    ...judgeBlackBox(history, firstStatesOf(map.witness))
      .slice(0, VIOLATIONS_MAX)
      .map((what): Violation => ({ check: "linearizable", what })),
    ...judgeReads(map, operations, reads).slice(0, VIOLATIONS_MAX),
    ...judgeClientOrder(reads).slice(0, VIOLATIONS_MAX),
    ...watches.flatMap((watch) => judgeWatch(map, watch) ?? []).slice(0, VIOLATIONS_MAX),
  ];
}

/** One for a linearizable look-up of a single key, none for other reads. */
function readToLookups(read: ReadSeen): readonly Operation[] {
  const { client, method, request, startedAt, endedAt } = read;
  if (method !== "lookup" || request.read.kind !== "linearizable") return [];
  const { header, route } = read.answer as LookupAnswer;
  const { rangeId, epoch, owner } = route.descriptor;
  const shown = { rangeId, epoch, owner: owner?.nodeId, revision: header.revision };
  return [{ client, kind: "lookup", startedAt, endedAt, ...shown }];
}

function judgeReads(
  map: WitnessedMap,
  operations: readonly Operation[],
  reads: readonly ReadSeen[],
): readonly Violation[] {
  const floors = new Floors([
    ...operations.flatMap((operation) => {
      const revision = revisionOf(operation);
      return revision === undefined ? [] : [{ endedAt: operation.endedAt, revision }];
    }),
    ...reads.map(({ endedAt, answer }) => ({ endedAt, revision: answer.header.revision })),
  ]);
  const { versions, keyspaceIds, startRevision = 0 } = map;
  return reads.flatMap(({ client, method, request, answer, startedAt }) => {
    const isBeforeAll = answer.header.revision < startRevision;
    // A replica may lag behind what the watch began with, and say so.
    if (isBeforeAll && request.read.kind !== "linearizable") return [];
    const view = { revision: floors.at(startedAt), versions, keyspaceIds };
    const checker = new ReadsChecker(view, () => {});
    const context = { timeoutMs: 0 };
    const judgeAnswer = checker.onServe({ service: "directory", method, request, context });
    view.revision = map.revision;
    const violation = violationOf(() => judgeAnswer({ ok: true, value: answer }));
    return violation === undefined ? [] : [by(client, violation)];
  });
}

/** What one client was told one after the other, and takes for the present state. */
function judgeClientOrder(reads: readonly ReadSeen[]): readonly Violation[] {
  const floors = new Map<string, number>();
  return reads.flatMap(({ client, method, request, answer, isDirect }) => {
    const isPresent = (request.pageToken ?? "") === "";
    if (isDirect || !isPresent) return [];
    const { group, revision } = answer.header;
    const key = `${client} ${group}`;
    const floor = floors.get(key) ?? 0;
    floors.set(key, Math.max(floor, revision));
    if (revision >= floor) return [];
    return [
      { check: "client-order", what: `${client}: ${method} shows ${revision} after ${floor}` },
    ];
  });
}

function judgeWatch(map: WitnessedMap, watch: WatchSeen): Violation | undefined {
  const checker = new WatchChecker(map, watch.scope);
  for (const frame of watch.frames) {
    const violation = violationOf(() => checker.onFrame(frame));
    if (violation !== undefined) return by(watch.watcher, violation);
  }
  return undefined;
}

function by(client: string, { check, what }: Violation): Violation {
  return { check, what: `${client}: ${what}` };
}
