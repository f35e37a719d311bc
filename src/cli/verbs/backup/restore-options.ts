// The options that `backup restore`, `dev --restore` and `cluster recover` share, and the errors of
// backups as the CLI prints them.
import { type Command, InvalidArgumentError } from "commander";
import { GENERATION_LIMIT } from "../../../common/base/brands.ts";
import { LEASE_MS_MAX, NAME_CHARS_MAX } from "../../../common/wire/limits.ts";
import { parseWholeNumber } from "../../flags/arguments.ts";
import { CliError } from "../../messages/failure.ts";
import { durationToText } from "../../render/duration.ts";

export interface ResumeFlags {
  readonly ownersStopped?: boolean;
  readonly acceptDataLoss?: boolean;
  readonly overrule?: readonly string[];
}

export interface GenerationFlags extends ResumeFlags {
  readonly generation?: number;
  readonly waitForNode?: readonly string[];
}

export interface RestoreFlags extends GenerationFlags {
  readonly oldClusterDead?: boolean;
}

const NEW_GENERATION = "the new generation, above any that the cluster has had";
const IDS_SHOWN = 10;
const LONGEST_LEASE = durationToText(LEASE_MS_MAX);

function addStoppedOption(command: Command): Command {
  return command.option(
    "--owners-stopped",
    "state that no storage node still serves under a lease of the old cluster (default: grant " +
      `nothing for ${LONGEST_LEASE}, the longest permitted lease)`,
  );
}

export function addOverruleOption(command: Command): Command {
  return command.option(
    "--overrule <id>",
    "grant again although this storage node's epochs show that the servers have lost state; if " +
      "the node is right, old values are served and newer copies may be deleted; repeatable",
    addNodeId,
  );
}

export function addRebuildOptions(command: Command): Command {
  return addStoppedOption(command)
    .option("--generation <n>", `${NEW_GENERATION} (required)`, parseGeneration)
    .option(
      "--wait-for-node <id>",
      "a storage node with local data; name them all; repeatable",
      addNodeId,
    );
}

export function addResumeOptions(command: Command): Command {
  return addStoppedOption(command).option(
    "--accept-data-loss",
    "give ranges with local data to the newest copies on the running nodes; they may be stale",
  );
}

export function addGenerationOptions(
  command: Command,
  ifOmitted = "default: the old one plus 1",
): Command {
  return addResumeOptions(command)
    .option("--generation <n>", `${NEW_GENERATION} (${ifOmitted})`, parseGeneration)
    .option(
      "--wait-for-node <id>",
      "also wait for this storage node, if the fleet was replaced since the backup; repeatable",
      addNodeId,
    );
}

export function addRestoreOptions(command: Command): Command {
  return addGenerationOptions(command, "required, except for a trial").option(
    "--old-cluster-dead",
    "state that no server of the old cluster will run again, so that its id can be kept",
  );
}

export function choicesOf(flags: RestoreFlags): {
  readonly generation: number | undefined;
  readonly ownersStopped: boolean;
  readonly acceptDataLoss: boolean;
  readonly waitForNodes: readonly string[];
  readonly isOldClusterDead: boolean;
} {
  return {
    generation: flags.generation,
    ownersStopped: flags.ownersStopped === true,
    acceptDataLoss: flags.acceptDataLoss === true,
    waitForNodes: flags.waitForNode ?? [],
    isOldClusterDead: flags.oldClusterDead === true,
  };
}

/** What the operator can expect of grants in the new generation. */
export function grantsText({ ownersStopped }: ResumeFlags): string {
  if (ownersStopped === true) return "`cadastre backup status` shows whether grants still wait.";
  return (
    `Nothing is granted for the first ${LONGEST_LEASE}, while old leases may still run. If none ` +
    "does, run `cadastre backup resume --owners-stopped`."
  );
}

/** A line on the nodes that a restore does not wait for, with its line break; or nothing. */
export function datalessText(ids: readonly string[]): string {
  if (ids.length === 0) return "";
  const more = ids.length > IDS_SHOWN ? ` and ${ids.length - IDS_SHOWN} more` : "";
  return (
    `\nNo report is awaited from nodes without local data: ${ids.slice(0, IDS_SHOWN).join(", ")}` +
    `${more}. If a node with local data has taken such an id since the backup, restore again ` +
    "with --wait-for-node ID."
  );
}

/** Turns the errors of backups and of the disk into the CLI's. They are known by their names. */
export async function explained<T>(run: () => Promise<T>): Promise<T> {
  try {
    return await run();
  } catch (error) {
    if (!(error instanceof Error) || !["BackupError", "StorageError"].includes(error.name)) {
      throw error;
    }
    const remedy = "remedy" in error ? { remedy: String(error.remedy) } : {};
    throw new CliError({ message: error.message, cause: error, ...remedy });
  }
}

function parseGeneration(text: string): number {
  return parseWholeNumber(text, { min: 1, max: GENERATION_LIMIT - 1, what: "a generation" });
}

function addNodeId(id: string, before: readonly string[] | undefined): string[] {
  return [...(before ?? []), parseNodeId(id)];
}

function parseNodeId(text: string): string {
  if (/^[\w.-]+$/.test(text) && text.length <= NAME_CHARS_MAX) return text;
  throw new InvalidArgumentError("Give the id of a storage node.");
}
