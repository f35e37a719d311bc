// The options of `keyspace create` and `keyspace update` that say how many copies a range has, how
// many a write needs, and when a lost one is rebuilt.
import { unstatedMinimumText } from "../../../common/base/keyspace-settings.ts";
import type { KeyspaceRecord } from "../../../common/wire/api.ts";
import { CoordinationError } from "../../../library/client/errors.ts";
import { type CliError, usageError } from "../../messages/failure.ts";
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

/** Words the cluster's error about two replicas without a minimum for the command line. */
export function inFlagWords(error: unknown): never {
  const isUnstated =
    error instanceof CoordinationError && error.refusal.metadata["cause"] === "unstatedMinimum";
  throw isUnstated ? unstatedMinimum() : error;
}

export function unstatedMinimum(): CliError {
  const [message = "", remedy = ""] = unstatedMinimumText("--min-in-sync").split("; ");
  return usageError(message, remedy);
}

export function dataText(keyspace: KeyspaceRecord): string {
  const { dataKind, minInSync = 1, pendingMinInSync, repairAfterMs, replicas = 1 } = keyspace;
  return [
    keyspace.hasState === true ? `${dataKind} with state` : dataKind,
    ...(replicas > 1 ? [`${replicas} replicas`] : []),
    ...(minInSync > 1 ? [`at least ${minInSync} in sync`] : []),
    ...(pendingMinInSync ? [`at least ${pendingMinInSync} in sync once no copy is missing`] : []),
    ...(repairAfterMs === undefined ? [] : [`repaired after ${durationToText(repairAfterMs)}`]),
  ].join(", ");
}
