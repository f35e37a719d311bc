// `cadastre backup save`: reads a backup from one server, page by page, into a file or a pipe. It
// holds one page in memory, and tries the next server if one fails.
import { existsSync } from "node:fs";
import path from "node:path";
import { checkReplaceable, saveBackup, type SavedBackup } from "../../../directory/backup/file.ts";
import type { Bytes } from "../../../common/base/bytes.ts";
import type { ServerChannel } from "../../../library/client/channel.ts";
import { EXIT, reasonRow } from "../../../common/wire/errors.ts";
import type { CliContext } from "../../context.ts";
import { CliError, usageError } from "../../messages/failure.ts";
import { askServers, nobodyAnswers } from "../status/ask-servers.ts";
import { type Connection, type VerbWorld, withConnection } from "../../verb-world.ts";
import { headerJson, refusedError, sizeText } from "./describe.ts";
import { saveToOutput, STANDARD_STREAM } from "./streams.ts";

const PROGRESS_EVERY_MS = 1_000;
const PAGE_ATTEMPTS = 3;

export async function save(
  world: VerbWorld,
  context: CliContext,
  name: string,
  { yes = false }: { readonly yes?: boolean },
): Promise<void> {
  if (name === STANDARD_STREAM) return await stream(world, context);
  const file = path.resolve(context.cwd, name);
  checkReplaceable(file);
  if (!yes && existsSync(file)) {
    const remedy = "give another name, or add --yes to replace it";
    throw new CliError({ message: `${name} already exists`, remedy, exit: EXIT.conflict });
  }
  const saved = await withConnection(world, context, (connection) =>
    saveFromAnyServer(world, context, connection, file),
  );
  const { bytes, header, sha256 } = saved;
  context.print({
    json: () => ({ file, bytes, sha256, ...headerJson(header) }),
    text: () => `Saved cluster ${header.clusterName} to ${name} (${sizeText(bytes)}).`,
  });
}

async function stream(world: VerbWorld, context: CliContext): Promise<void> {
  if (context.stdout.columns !== undefined)
    throw usageError("a backup is not text", "pipe or redirect the output, or name a file");
  const { bytes, header } = await withConnection(world, context, (connection) =>
    saveFromAnyServer(world, context, connection, undefined),
  );
  context.note(`Saved cluster ${header.clusterName} to standard output (${sizeText(bytes)}).`);
}

/**
 * A backup cannot continue on another server, so it starts over there. Without a file it goes to
 * the standard output, which cannot take back what it has been given.
 */
async function saveFromAnyServer(
  world: VerbWorld,
  context: CliContext,
  connection: Connection,
  file: string | undefined,
): Promise<SavedBackup> {
  const { timeoutMs } = context.options;
  const nowMs = (): number => world.wallNow().getTime();
  const answers = await askServers(connection, { timeoutMs, nowMs });
  // Followers first: a leader has other work.
  const candidates = answers
    .flatMap(({ address, status }) => {
      if (status === undefined) return [];
      const leads = status.groups.some((one) => one.leaderServerId === status.header.serverId);
      return [{ address, rank: Number(leads) + 2 * Number(status.abstention !== undefined) }];
    })
    .toSorted((a, b) => a.rank - b.rank);
  let toldAtMs = nowMs();
  let mayStartOver = true;
  const onProgress = (bytes: number): void => {
    mayStartOver = file !== undefined;
    if (nowMs() - toldAtMs < PROGRESS_EVERY_MS) return;
    toldAtMs = nowMs();
    context.note(`saved ${sizeText(bytes)} so far`);
  };
  const interrupt = world.catchInterrupt();
  let failure: CliError | undefined;
  try {
    for (const { address } of candidates) {
      const channel = connection.channels(address);
      try {
        const pieces = pages(channel, timeoutMs, interrupt.signal);
        if (file === undefined) return await saveToOutput(pieces, onProgress);
        return await saveBackup(file, pieces, onProgress);
      } catch (error) {
        if (!(error instanceof CliError) || interrupt.signal.aborted || !mayStartOver) throw error;
        failure ??= error;
      } finally {
        channel.close();
      }
    }
  } finally {
    interrupt.dispose();
  }
  throw failure ?? nobodyAnswers(answers);
}

async function* pages(
  { address, services }: ServerChannel,
  timeoutMs: number,
  signal: AbortSignal,
): AsyncGenerator<Bytes> {
  for (let backupId = "", page = 0, attempt = 1; ;) {
    const answer = await services.cluster.readBackup({ backupId, page }, { timeoutMs, signal });
    if (signal.aborted) throw new CliError({ message: "interrupted; no backup was saved" });
    if (!answer.ok) {
      const mayRepeat = page > 0 && reasonRow(answer.error.reason).retry !== "never";
      if (mayRepeat && attempt++ < PAGE_ATTEMPTS) continue;
      throw refusedError(address, answer.error);
    }
    yield answer.value.bytes;
    if (answer.value.isLast) return;
    [backupId, page, attempt] = [answer.value.backupId, page + 1, 1];
  }
}
