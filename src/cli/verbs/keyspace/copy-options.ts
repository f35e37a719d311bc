// The options of `keyspace create` and `keyspace update` that say how many copies a range has, how
// many a write needs, and when a lost one is rebuilt.
import { commandLine } from "../../../common/base/text/command-line.ts";
import type { KeyspaceRecord } from "../../../common/wire/api.ts";
import { usageError } from "../../messages/failure.ts";
import { durationToText } from "../../render/duration.ts";

export interface Options {
  readonly replicas?: number;
  readonly minInSync?: number;
  readonly repairAfter?: number;
}

type Settings = Pick<KeyspaceRecord, "minInSync" | "repairAfterMs">;

/** The settings that the options change; undefined: no such option is given. */
export function settingsOf(
  { minInSync, repairAfter }: Options,
  replicas = 1,
): Settings | undefined {
  if ((minInSync ?? repairAfter) === undefined) return undefined;
  if (minInSync !== undefined && minInSync > replicas) {
    throw usageError(
      `--min-in-sync: ${minInSync} is above the keyspace's --replicas ${replicas}`,
      `give at most ${replicas}, or raise --replicas`,
    );
  }
  if (repairAfter !== undefined && replicas === 1) {
    throw usageError("--repair-after: only for a keyspace with --replicas above 1", "leave it out");
  }
  return {
    ...(minInSync === undefined ? {} : { minInSync }),
    ...(repairAfter === undefined ? {} : { repairAfterMs: repairAfter }),
  };
}

/** Advice for a new keyspace that could require two copies and still outlast the loss of a node. */
export function advice({ name, replicas = 1 }: KeyspaceRecord, options: Options): string[] {
  if (replicas < 3 || options.minInSync !== undefined) return [];
  return [
    "An owner that loses its replicas acknowledges writes with one copy. " +
      `To require two: ${commandLine("keyspace update", [name], { "min-in-sync": 2 })}`,
  ];
}

export function dataText(keyspace: KeyspaceRecord): string {
  const { dataKind, minInSync = 1, repairAfterMs, replicas = 1 } = keyspace;
  return [
    dataKind,
    ...(replicas > 1 ? [`${replicas} replicas`] : []),
    ...(minInSync > 1 ? [`at least ${minInSync} in sync`] : []),
    ...(repairAfterMs === undefined ? [] : [`repaired after ${durationToText(repairAfterMs)}`]),
  ].join(", ");
}
