// `cadastre import FILE`: another system's partition map as a keyspace. Without --apply it says
// what the map holds and what is wrong with it, and talks to nobody.
import { randomUUID } from "node:crypto";
import { type Command, Option } from "commander";
import {
  type ImportedMap,
  isImportable,
  MAP_FORMATS,
  type MapFormat,
  nodeNamesOf,
  replicaNodesOf,
  replicasPerRange,
  withError,
} from "../../importers/imported-map.ts";
import { detectFormat } from "../../importers/detect-format.ts";
import { importMap } from "../../importers/import-map.ts";
import { renameOwners } from "../../importers/rename-owners.ts";
import { summaryLines } from "../../importers/summary.ts";
import type { CommitImportAnswer, KeyspaceRecord } from "../../../common/wire/api.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import type { CliContext, CommandModule, JsonValue } from "../../context.ts";
import { listAllNodes } from "../directory/nodes.ts";
import { noteNotJoined } from "../directory/not-joined.ts";
import { gatherPairs, parseName } from "../directory/options.ts";
import { CliError, usageError } from "../../messages/failure.ts";
import { addExamples } from "../../messages/help.ts";
import { KEYSPACE_SETTINGS } from "../../../common/base/keyspace-settings.ts";
import { optionOf } from "../keyspace/setting-options.ts";
import { readText } from "./read-input.ts";
import { sendImport } from "./send-import.ts";
import { headerJson } from "../../render/json.ts";
import { countText } from "../../render/table.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";
import { optionText } from "../../../common/base/text/command-line.ts";
import { isName, NAME_CHARS_MAX, REPLICAS_MAX } from "../../../common/wire/limits.ts";

const NAMES_SHOWN_MAX = 5;

interface ImportVerbOptions {
  readonly keyspace: string;
  readonly format?: MapFormat;
  readonly apply?: boolean;
  readonly as?: Readonly<Record<string, string>>;
  readonly data?: KeyspaceRecord["dataKind"];
  readonly replicas: boolean;
  readonly minInSync?: number;
  readonly extend?: boolean;
  readonly datacenter?: string;
}

export function importCommand(world: VerbWorld): CommandModule {
  return {
    register(program: Command, context: CliContext): void {
      const command = program
        .command("import")
        .description("Check another system's partition map, and import it with --apply.")
        .argument("<file>", "the map file, or - for standard input")
        .addOption(
          new Option("--keyspace <name>", "target keyspace; created if it does not exist")
            .argParser(parseName)
            .makeOptionMandatory(),
        )
        .addOption(
          new Option("--format <format>", "format of the file (default: detected)").choices(
            MAP_FORMATS,
          ),
        )
        .option(
          "--apply",
          "import the map; otherwise only check it (exit 1: it cannot be imported)",
        )
        .option(
          "--as <old=new>",
          "map an owner or replica in the file to a storage node id; repeatable",
          gatherPairs,
        )
        .addOption(
          new Option(
            "--data <kind>",
            "where a new keyspace's data is stored; none: owners are stateless (default: local)",
          ).choices(["none", "shared", "local"]),
        )
        .option(
          "--no-replicas",
          "import only the owners, and ignore the replicas that the file lists",
        )
        .addOption(optionOf(KEYSPACE_SETTINGS.minInSync))
        .option("--extend", "extend the first and last range to the ends of the keyspace")
        .option("--datacenter <name>", "cassandra-ring: only this datacenter's tokens")
        .action((file: string, options: ImportVerbOptions) =>
          runImport(world, context, file, options),
        );
      addExamples(command, [
        {
          run: "npx cadastre import map.jsonl --keyspace demo",
          does: "check a map",
        },
        {
          run: "npx cadastre import ring.txt --keyspace r --format cassandra-ring --apply",
          does: "import a ring",
        },
      ]);
    },
  };
}

async function runImport(
  world: VerbWorld,
  context: CliContext,
  file: string,
  options: ImportVerbOptions,
): Promise<void> {
  const read = readText(file, world.readInput(file, context), (text) =>
    readMap(file, text, options),
  );
  const map = withOwnerIdFinding(read);
  if (options.apply !== true) {
    context.print({ json: () => mapJson(map), text: () => summaryLines(map).join("\n") });
    if (!isImportable(map)) context.setExitCode(EXIT.failed);
    return;
  }
  for (const line of summaryLines(map)) context.note(line);
  if (!isImportable(read)) throw unfitError(file, read);
  const idError = ownerIdError(map);
  if (idError !== undefined) throw idError;
  const answer = await apply(world, context, map, options);
  context.print({
    json: () => appliedJson(answer, options.keyspace, map),
    text: () => appliedText(answer, options.keyspace),
  });
}

/** With `-o json` no summary is printed, so the error itself must have the cause and its remedy. */
function unfitError(file: string, { findings }: ImportedMap): CliError {
  const [first, second] = findings.filter(({ severity }) => severity === "error");
  const isShort = first?.kind === "notCoveringStart" || first?.kind === "notCoveringEnd";
  const others = second === undefined ? undefined : "leave out --apply to list every error";
  return new CliError({
    message: `${file} cannot be imported: ${first?.message ?? "it has no ranges"}`,
    remedy: isShort ? "--extend extends the first and last range" : others,
  });
}

async function apply(
  world: VerbWorld,
  context: CliContext,
  map: ImportedMap,
  options: ImportVerbOptions,
): Promise<CommitImportAnswer> {
  const interrupt = world.catchInterrupt();
  try {
    return await withConnection(world, context, async ({ client }, call) => {
      const names = new Set(map.owners.map(({ name }) => name));
      const owners = (await listAllNodes(client, call)).nodes.filter(({ nodeId }) =>
        names.has(nodeId),
      );
      noteNotJoined(context, owners, options.keyspace);
      return await sendImport(client, map, {
        keyspace: options.keyspace,
        dataKind: options.data,
        minInSync: options.minInSync,
        importId: `import-${randomUUID()}`,
        call,
        signal: interrupt.signal,
        note: (line) => context.note(line),
      });
    });
  } finally {
    interrupt.dispose();
  }
}

function readMap(file: string, chunks: Iterable<string>, options: ImportVerbOptions): ImportedMap {
  const detected = detectFormat(chunks);
  const format = options.format ?? detected.format;
  if (format === undefined) {
    throw usageError(
      `${file} does not look like a partition map`,
      "give the output of nodetool ring, CLUSTER NODES, SHOW RANGES, SHOW TABLE ... REGIONS or " +
        "pd-ctl region, or name its --format",
    );
  }
  const { datacenter } = options;
  const map = importMap(format, detected.text, {
    extendOuterBounds: options.extend === true,
    ownersOnly: !options.replicas,
    ...(datacenter === undefined ? {} : { datacenter }),
  });
  if (map.ranges.length === 0) {
    // Renaming would fail for want of owners, and hide why there are none.
    if (detected.format === undefined || detected.format === format) return map;
    return withError(
      map,
      "otherFormat",
      `the text looks like ${detected.format}: leave --format out`,
    );
  }
  const renamed = renameOwners(map, options.as ?? {});
  if (!renamed.ok) throw usageError(`--as: ${renamed.error}`);
  return withReplicaLimitFinding(renamed.value);
}

function mapJson(map: ImportedMap): JsonValue {
  return {
    format: map.format,
    kind: map.kind,
    hashFunction: map.hashFunction ?? null,
    importable: isImportable(map),
    rangeCount: String(map.ranges.length),
    sourceRangeCount: String(map.sourceRanges),
    owners: map.owners.map(({ name, address, ranges }) => ({
      name,
      address: address ?? null,
      rangeCount: String(ranges),
    })),
    replicasPerRange: replicasPerRange(map),
    replicas: replicaNodesOf(map).map(({ name, ranges }) => ({ name, rangeCount: String(ranges) })),
    findings: findingsJson(map),
    findingCounts: Object.fromEntries(
      [...map.findingCounts].map(([kind, count]) => [kind, String(count)]),
    ),
  };
}

function findingsJson({ findings }: ImportedMap): JsonValue {
  return findings.map(({ kind, severity, message, lines }) => ({ kind, severity, message, lines }));
}

function appliedJson(answer: CommitImportAnswer, keyspace: string, map: ImportedMap): JsonValue {
  return {
    keyspace,
    rangeCount: String(answer.rangeCount),
    grantedCount: String(answer.grantedCount),
    findings: findingsJson(map),
    header: headerJson(answer.header),
  };
}

function appliedText(answer: CommitImportAnswer, keyspace: string): string {
  const { rangeCount, grantedCount, header } = answer;
  const waiting =
    grantedCount === rangeCount
      ? ""
      : "; the others are granted to their intended owners when those open a session";
  return (
    `Imported ${countText(rangeCount, "range")} into ${keyspace} at revision ${header.revision}. ` +
    `${countText(grantedCount, "range")} granted at once${waiting}.`
  );
}

// Checks that a map's owners and replicas are valid storage node ids, and not too many. The dry run
// and --apply share these checks, so that a map which passes the one does not fail the other.

function withOwnerIdFinding(map: ImportedMap): ImportedMap {
  const error = ownerIdError(map);
  if (error === undefined) return map;
  return withError(map, "invalidNodeId", `${error.message}; ${error.remedy}`);
}

function withReplicaLimitFinding(map: ImportedMap): ImportedMap {
  const over = map.ranges.find(({ replicas }) => (replicas?.length ?? 0) > REPLICAS_MAX);
  if (over === undefined) return map;
  const what = `line ${over.source.line}: a range has ${over.replicas?.length} replicas`;
  return withError(
    map,
    "limitExceeded",
    `${what}; the limit is ${REPLICAS_MAX}: list fewer, or add --no-replicas`,
  );
}

/** Node ids are narrower than the names that other systems give to their nodes. */
function ownerIdError(map: ImportedMap): CliError | undefined {
  const unfit = [...nodeNamesOf(map)].filter((name) => !isName(name));
  const first = unfit[0];
  if (first === undefined) return undefined;
  const shown = unfit.slice(0, NAMES_SHOWN_MAX).join(", ");
  const more = unfit.length > NAMES_SHOWN_MAX ? ` and ${unfit.length - NAMES_SHOWN_MAX} more` : "";
  return new CliError({
    message:
      `${countText(unfit.length, "owner")} cannot be storage nodes, whose ids have 1 to ` +
      `${NAME_CHARS_MAX} of A-Z a-z 0-9 _ . -: ${shown}${more}`,
    remedy: `name the storage node of each: ${optionText("as", `${first}=NODE`)}`,
    exit: EXIT.usage,
  });
}
