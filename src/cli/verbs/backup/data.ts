// `cadastre data export | import | abandon`: connects src/cli/archive to the process, and
// shows its progress and its result.
import { randomUUID } from "node:crypto";
import path from "node:path";
import { diskFolder } from "../../archive/disk-folder.ts";
import { exportData } from "../../archive/export.ts";
import { importData } from "../../archive/import.ts";
import { type Manifest, totalOf } from "../../archive/manifest.ts";
import {
  type ArchiveContext,
  ArchiveError,
  type ArchiveFault,
  checkRunning,
} from "../../archive/ports.ts";
import { openRevocationFeed } from "../../../library/client/grpc/process-revocations.ts";
import { dialOwners } from "../../../library/replication/grpc/dial-owners.ts";
import { systemClock, systemTimers } from "../../../directory/server/transport/system.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import type { CliContext, JsonValue } from "../../context.ts";
import { findKeyspace } from "../directory/keyspaces.ts";
import { CliError, EXIT_BUG, failureOf, usageError } from "../../messages/failure.ts";
import { spanText } from "../../render/keys.ts";
import { countText } from "../../render/table.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";
import { sizeText } from "./describe.ts";
import { dialsPlain } from "../../../common/tls/mode.ts";

const REDRAW_MS = 200;
/** Without a terminal, every report is a line of its own. */
const LINE_MS = 2_000;
const RETRY_LINE_MS = 5_000;

const EXITS: Readonly<Record<ArchiveFault, number>> = {
  damaged: EXIT.failed,
  disk: EXIT.failed,
  interrupted: EXIT.failed,
  mismatch: EXIT.conflict,
  notEmpty: EXIT.conflict,
  unavailable: EXIT.unavailable,
  unsupported: EXIT.failed,
};

interface Target {
  readonly keyspace: string;
  readonly dir: string;
}

const STRANDED =
  "This keyspace's ranges move without their keys, so the keys of all its nodes are exported. " +
  "The owner's value wins. Where the owner has none, a value may be old or was deleted since.";

export async function runExport(
  world: VerbWorld,
  context: CliContext,
  target: Target,
): Promise<void> {
  const terms = { id: randomUUID(), startedAt: world.wallNow() };
  const manifest = await run(world, context, target, (archive) => {
    if (archive.keyspace.dataKind !== "local") context.note(STRANDED);
    return exportData(archive, terms);
  });
  context.print({
    json: () => summaryJson(context, target, manifest),
    text: () => `Exported ${amountText(manifest)} of keyspace ${target.keyspace} to ${target.dir}.`,
  });
}

export async function runImport(
  world: VerbWorld,
  context: CliContext,
  target: Target,
): Promise<void> {
  let isWriting = false;
  const terms = { id: randomUUID(), onWriting: () => void (isWriting = true) };
  const importing = run(world, context, target, (archive) => importData(archive, terms));
  const { foundEntries, manifest, missingCopies } = await importing.catch((error: unknown) => {
    const { exit, message, reason, remedy } = failureOf(error);
    if (!isWriting || exit === EXIT_BUG) throw error;
    const again = "it is safe to run the same import again, which completes it";
    throw new CliError({
      exit,
      reason,
      message: `${message}; keyspace ${target.keyspace} may now hold a part of the export`,
      remedy: exit === EXIT.conflict ? (remedy ?? again) : again,
    });
  });
  const lines = [`Imported ${amountText(manifest)} into keyspace ${target.keyspace}.`];
  if (foundEntries > 0)
    lines.push(`It had ${countText(foundEntries, unitOf(manifest))} of them already.`);
  if (missingCopies !== 0) {
    lines.push("Every in-sync copy has them, but some ranges lack copies: see `cadastre status`.");
  }
  context.print({
    json: () => ({
      ...summaryJson(context, target, manifest),
      foundKeys: foundEntries,
      missingCopies: missingCopies ?? null,
    }),
    text: () => lines.join("\n"),
  });
}

export function runAbandon(
  world: VerbWorld,
  context: CliContext,
  name: string,
  { yes = false }: { readonly yes?: boolean },
): Promise<void> {
  return withConnection(world, context, async ({ client }, call) => {
    const abandoned = (await findKeyspace(client, name, call)).isImporting === true;
    if (abandoned && !yes) {
      throw new CliError({
        message: `keyspace ${name} would serve only a part of the export`,
        remedy: "stop the import and add --yes, or run it again to complete it",
        exit: EXIT.conflict,
      });
    }
    if (abandoned)
      await client.keyspaces.updateKeyspace({ keyspace: name, isImporting: false }, call);
    context.print({
      json: () => ({ keyspace: name, abandoned }),
      text: () =>
        abandoned
          ? `Gave up the import into keyspace ${name}. It serves what was imported.`
          : `Keyspace ${name} has no unfinished import; nothing was changed.`,
    });
  });
}

function run<T>(
  world: VerbWorld,
  context: CliContext,
  { dir, keyspace: name }: Target,
  work: (archive: ArchiveContext) => Promise<T>,
): Promise<T> {
  if (dir === "") throw usageError("the folder has no name", "give a path");
  return withConnection(world, context, async ({ client, tls }, call) => {
    const keyspace = await findKeyspace(client, name, call);
    // Servers that publish no revocation list issue no passes either, which the command reports.
    const revocations = tls && openRevocationFeed(client, () => {});
    const endpoint = dialOwners(tls && dialsPlain(tls) ? undefined : tls?.ca, revocations);
    const interrupt = world.catchInterrupt();
    try {
      return await work({
        client,
        clock: systemClock,
        timers: systemTimers,
        endpoint,
        keyspace,
        folder: diskFolder(path.resolve(context.cwd, dir), dir),
        stopped: interrupt.signal,
        spanText: (span) => spanText(span, keyspace.kind),
        ...reporters(context),
      }).catch((error: unknown) => {
        checkRunning(interrupt.signal);
        throw error;
      });
    } catch (error) {
      if (!(error instanceof ArchiveError)) throw error;
      const { fault, message, remedy } = error;
      throw new CliError({ message, remedy, exit: EXITS[fault], cause: error });
    } finally {
      context.showProgress("");
      revocations?.close();
      interrupt.dispose();
      await endpoint.close();
    }
  });
}

function reporters(context: CliContext): Pick<ArchiveContext, "onProgress" | "onRetry"> {
  const isTerminal = context.stderr.columns !== undefined;
  let [shownAtMs, retriedAtMs] = [systemClock.nowMs(), -Infinity];
  let lastLine = "";
  const noteOnce = (line: string): void => {
    if (line !== lastLine) context.note(line);
    lastLine = line;
  };
  return {
    onProgress: ({ bytes, share, step }) => {
      if (systemClock.nowMs() - shownAtMs < (isTerminal ? REDRAW_MS : LINE_MS)) return;
      shownAtMs = systemClock.nowMs();
      const of = step === "exporting" ? " of the ranges" : "";
      const line =
        step === "replicating"
          ? "waiting a while for the missing copies"
          : `${step}: ${sizeText(bytes)}, ${Math.floor(100 * share)} %${of}`;
      if (isTerminal) context.showProgress(line);
      else noteOnce(line);
    },
    onRetry: (why) => {
      if (systemClock.nowMs() - retriedAtMs < RETRY_LINE_MS) return;
      retriedAtMs = systemClock.nowMs();
      context.showProgress("");
      noteOnce(`trying again, because ${why}`);
    },
  };
}

/** A key with state is stored as several records: its rows, its alarm and its version. */
function unitOf({ hasState }: Manifest): string {
  return hasState === true ? "record" : "key";
}

function amountText(manifest: Manifest): string {
  const { parts } = manifest;
  const count = countText(totalOf(parts, "entries"), unitOf(manifest));
  return `${count} (${sizeText(totalOf(parts, "bytes"))})`;
}

function summaryJson(
  { cwd }: CliContext,
  { dir, keyspace }: Target,
  { clusterId, keyspace: source, parts, startedAt }: Manifest,
): Readonly<Record<string, JsonValue>> {
  return {
    keyspace,
    dir: path.resolve(cwd, dir),
    keys: totalOf(parts, "entries"),
    bytes: totalOf(parts, "bytes"),
    files: parts.length,
    source: { clusterId, keyspace: source, startedAt },
  };
}
