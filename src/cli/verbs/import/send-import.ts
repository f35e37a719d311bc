// Brings a map into a keyspace: stages its parts, which no reader sees, and switches them in with
// one commit. Whatever goes wrong before the commit leaves the keyspace as it was.
import { commandLine } from "../../../common/base/text/command-line.ts";
import type { CallOptions } from "../../../library/client/calls/call.ts";
import type { Client } from "../../../library/client/client.ts";
import { CoordinationError } from "../../../library/client/errors.ts";
import {
  type ImportedMap,
  type ImportedRange,
  replicasPerRange,
} from "../../importers/imported-map.ts";
import type { CommitImportAnswer, ImportRow, KeyspaceRecord } from "../../../common/wire/api.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import {
  BULK_BYTES_MAX,
  LEASE_MS_DEFAULT,
  RENEWALS_PER_LEASE,
} from "../../../common/wire/limits.ts";
import { listAllKeyspaces } from "../directory/keyspaces.ts";
import { CliError, failureOf, usageError } from "../../messages/failure.ts";
import { ofOneCall } from "../../messages/follow-up.ts";
import { countText, groupDigits } from "../../render/table.ts";
import { unstatedMinimum } from "../keyspace/copy-options.ts";
import { partingText } from "../keyspace/tenants.ts";
import { utf8ToBytes } from "../../../common/base/bytes.ts";

export const PART_ROWS_MAX = 10_000;
/** Of a row beside its key and node id: tags and lengths, generously. */
const ROW_OVERHEAD_BYTES = 16;

const ABORT_DEADLINE_MS = 2_000;

export interface SendImportOptions {
  readonly keyspace: string;
  /** An existing keyspace must have this data kind. Undefined: any, and "local" for a new one. */
  readonly dataKind: KeyspaceRecord["dataKind"] | undefined;
  /** An existing keyspace must have at least this minimum. Undefined: the default. */
  readonly minInSync?: number | undefined;
  /** Made by the caller, never reused. */
  readonly importId: string;
  readonly call: CallOptions;
  /** Ends the import before its commit. */
  readonly signal: AbortSignal;
  readonly note: (line: string) => void;
}

export async function sendImport(
  client: Client,
  map: ImportedMap,
  options: SendImportOptions,
): Promise<CommitImportAnswer> {
  const { keyspace, importId, note } = options;
  const call = { ...options.call, signal: options.signal };
  const isNew = await ensureKeyspace(client, map, options);
  const parts = importParts(map.ranges);
  let staged = 0;
  try {
    for (const [part, rows] of parts.entries()) {
      if (options.signal.aborted) throw interrupted();
      await client.keyspaces.stageImport({ keyspace, importId, part, rows }, call);
      staged += rows.length;
      note(`staged ${groupDigits(staged)} of ${countText(map.ranges.length, "range")}`);
    }
    if (options.signal.aborted) throw interrupted();
  } catch (error) {
    throw await givenUp(client, error, options, isNew);
  }
  return commit(client, map.ranges.length, options, isNew);
}

/** Made with the map's kind when it is absent, then true; an existing one must fit the map. */
async function ensureKeyspace(
  client: Client,
  map: ImportedMap,
  options: SendImportOptions,
): Promise<boolean> {
  const replicas = replicasPerRange(map);
  const { keyspaces } = await listAllKeyspaces(client, options.call);
  const found = keyspaces.find((keyspace) => keyspace.name === options.keyspace);
  if (found !== undefined) {
    if (options.dataKind !== undefined && options.dataKind !== found.dataKind) {
      throw new CliError({
        message: `keyspace ${found.name} has --data ${found.dataKind}, not ${options.dataKind}`,
        remedy: "leave --data out, or import into another keyspace",
        exit: EXIT.conflict,
      });
    }
    const { minInSync: wanted = 1 } = options;
    if ((found.minInSync ?? 1) < wanted) {
      const update = commandLine("keyspace update", [found.name], { "min-in-sync": wanted });
      throw new CliError({
        message: `keyspace ${found.name} has --min-in-sync ${found.minInSync ?? 1}`,
        remedy: `leave --min-in-sync out, or raise it with \`${update}\``,
        exit: EXIT.conflict,
      });
    }
    const misfit = misfitOf(found, map);
    if (misfit === undefined) {
      noteCopyCount(found, replicas, options);
      const bounds = map.ranges.map(({ span }) => span.startKey);
      const parting = partingText(found, bounds);
      if (parting !== undefined) options.note(`warning: the map's boundary ${parting}`);
      return false;
    }
    throw new CliError({
      message: `keyspace ${found.name} ${misfit}`,
      remedy: "import it into another keyspace",
      exit: EXIT.conflict,
    });
  }
  if (options.signal.aborted) throw interrupted();
  const { dataKind = "local", minInSync } = options;
  const copyCount = dataKind === "local" ? Math.max(1, replicas) : 1;
  if (copyCount === 2 && minInSync === undefined) throw unstatedMinimum();
  if ((minInSync ?? 1) > copyCount) {
    const message = `--min-in-sync: ${minInSync} is above the number of copies, ${copyCount}`;
    throw usageError(message, `give at most ${copyCount}`);
  }
  const { keyspace } = await client.keyspaces.createKeyspace(
    {
      name: options.keyspace,
      kind: map.kind,
      hashFunction: map.hashFunction,
      leaseMode: "exclusive",
      dataKind,
      replicas: copyCount > 1 ? copyCount : undefined,
      minInSync,
      leaseDurationMs: LEASE_MS_DEFAULT,
      renewIntervalMs: Math.floor(LEASE_MS_DEFAULT / RENEWALS_PER_LEASE),
    },
    options.call,
  );
  options.note(`created keyspace ${keyspace.name}, kind ${keyspace.kind}`);
  noteCopyCount(keyspace, replicas, options);
  return true;
}

function noteCopyCount(
  { dataKind, name, replicas = 1 }: KeyspaceRecord,
  listed: number,
  { note }: SendImportOptions,
): void {
  if (listed === 0) return;
  const keeps = `keyspace ${name} keeps ${countText(replicas, "copy", "copies")} of each range`;
  if (dataKind !== "local")
    note(`warning: with --data ${dataKind}, no data is copied to the replicas`);
  else if (replicas === listed) note(keeps);
  else note(`warning: ${keeps}, but the map lists up to ${listed}`);
}

/** Under another function every key would go astray. With `given`, callers bring the tokens. */
function misfitOf({ kind, hashFunction }: KeyspaceRecord, map: ImportedMap): string | undefined {
  if (kind !== map.kind) return `is of kind ${kind}, the map of kind ${map.kind}`;
  if (hashFunction === map.hashFunction || hashFunction === "given") return undefined;
  return `hashes by ${hashFunction}, the map by ${map.hashFunction}`;
}

async function commit(
  client: Client,
  rowCount: number,
  options: SendImportOptions,
  isNew: boolean,
): Promise<CommitImportAnswer> {
  const { keyspace, importId, call } = options;
  try {
    return await client.keyspaces.commitImport({ keyspace, importId, rowCount }, call);
  } catch (error) {
    if (!(error instanceof CoordinationError) || error.outcome === "notApplied") {
      throw await givenUp(client, error, options, isNew);
    }
    throw new CliError({
      message: `${error.message}; the map was imported either completely or not at all`,
      remedy: `check with: \`${commandLine("range list", [keyspace], { limit: 5 })}\``,
      exit: failureOf(error).exit,
      reason: error.reason,
      cause: error,
    });
  }
}

/** The failure of an import that was given up; what was staged is dropped, as far as that goes. */
async function givenUp(
  client: Client,
  error: unknown,
  options: SendImportOptions,
  isNew: boolean,
): Promise<unknown> {
  if (!(error instanceof CoordinationError) && !(error instanceof CliError)) return error;
  const cause = options.signal.aborted ? interrupted() : error;
  const isDropped = await abort(client, options);
  const { exit, reason, message, remedy } = failureOf(cause);
  const rest = isDropped
    ? "what was staged is dropped"
    : "what was staged is invisible and expires by itself in 10 min";
  return new CliError({
    message: `${ofOneCall(message)}; ${stateOf(options.keyspace, isNew)}, ${rest}`,
    ...(remedy === undefined ? {} : { remedy }),
    exit,
    reason,
    cause,
  });
}

function stateOf(keyspace: string, isNew: boolean): string {
  return isNew
    ? `keyspace ${keyspace} was created and has one unowned range`
    : `nothing changed in keyspace ${keyspace}`;
}

async function abort(client: Client, options: SendImportOptions): Promise<boolean> {
  const { keyspace, importId } = options;
  try {
    await client.keyspaces.abortImport({ keyspace, importId }, { deadlineMs: ABORT_DEADLINE_MS });
    return true;
  } catch (error) {
    if (error instanceof CoordinationError) return error.reason === "NOT_FOUND";
    throw error;
  }
}

function interrupted(): CliError {
  return new CliError({ message: "interrupted", remedy: "run it again to start over" });
}

// Cuts an imported map into the parts in which it is staged: each at most 10,000 rows, and well
// within what one entry of the log may hold.

/** The rows in order; together the parts hold every row once. */
export function importParts(ranges: readonly ImportedRange[]): ImportRow[][] {
  const parts: ImportRow[][] = [];
  let part: ImportRow[] = [];
  let bytes = 0;
  for (const { span, owner, replicas } of ranges) {
    const row = { startKey: span.startKey, intendedNodeId: owner, intendedReplicas: replicas };
    const rowBytes = rowBytesOf(row);
    if (part.length > 0 && (part.length === PART_ROWS_MAX || bytes + rowBytes > BULK_BYTES_MAX)) {
      parts.push(part);
      part = [];
      bytes = 0;
    }
    part.push(row);
    bytes += rowBytes;
  }
  if (part.length > 0) parts.push(part);
  return parts;
}

export function rowBytesOf(row: ImportRow): number {
  const nodeIdBytes = row.intendedNodeId === undefined ? 0 : utf8ToBytes(row.intendedNodeId).length;
  const replicaBytes = row.intendedReplicas?.reduce((sum, id) => sum + id.length + 2, 0) ?? 0;
  return row.startKey.length + nodeIdBytes + replicaBytes + ROW_OVERHEAD_BYTES;
}
