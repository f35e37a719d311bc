// `cadastre demo load`: clients that share one route cache read and write for a while. It says what
// came of it, and can keep every operation in a file.
import { randomUUID } from "node:crypto";
import { open } from "node:fs/promises";
import path from "node:path";
import { createHistogram, type RecordableHistogram } from "node:perf_hooks";
import { finished } from "node:stream/promises";
import { startTimer } from "../../../common/base/time/long-timer.ts";
import type { RouteStats } from "../../../library/client/index.ts";
import { linkAborts } from "../../../library/client/wait.ts";
import { DemoClient, NodeStubs } from "../../demo/client.ts";
import { type HistoryEntry, runLoad } from "../../demo/load.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import type { CliContext } from "../../context.ts";
import { findKeyspace } from "../directory/keyspaces.ts";
import { CliError } from "../../messages/failure.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";
import { failureJson } from "./ask.ts";

export interface LoadFlags {
  readonly keyspace?: string;
  readonly duration: number;
  readonly clients: number;
  readonly rate: number;
  readonly keys: number;
  readonly skew: number;
  readonly writes: number;
  readonly onDemand?: true;
  readonly history?: string;
}

interface Tally {
  readonly outcomes: Record<HistoryEntry["outcome"], number>;
  readonly tookUs: RecordableHistogram;
  lastFailure: string | undefined;
}

export async function generateLoad(
  world: VerbWorld,
  context: CliContext,
  flags: LoadFlags,
): Promise<void> {
  await withConnection(world, context, async ({ client }, call) => {
    const { name: keyspace } = await findKeyspace(client, flags.keyspace, call);
    const nodes = new NodeStubs();
    const routes = await client.routes({
      keyspace,
      watch: flags.onDemand !== true,
      onEvent: (event) => {
        if (event.kind === "addressChanged") nodes.close(event.before);
      },
    });
    const file =
      flags.history === undefined ? undefined : await openHistory(context, flags.history);
    const clients = Array.from({ length: flags.clients }, () => {
      return new DemoClient({ routes, nodes, clientId: `load-${randomUUID()}` });
    });
    const outcomes = { done: 0, notApplied: 0, unknown: 0 };
    const tally: Tally = { outcomes, tookUs: createHistogram(), lastFailure: undefined };
    const record = (entry: HistoryEntry): void => {
      outcomes[entry.outcome]++;
      tally.tookUs.record(1 + Math.round(1_000 * (entry.endMs - entry.startMs)));
      if (entry.outcome !== "done") tally.lastFailure = entry.failures.at(-1)?.message;
      file?.add(entry);
    };
    const interrupt = world.catchInterrupt();
    interrupt.signal.addEventListener("abort", () => void routes.close());
    const ending = linkAborts(interrupt.signal);
    const cancelTimer = startTimer(flags.duration, () => ending.abort());
    const shape = { ...flags, writeShare: flags.writes / 100, perSecond: flags.rate };
    try {
      await runLoad({ ...shape, clients, random: Math.random, record, signal: ending.signal });
    } finally {
      cancelTimer();
      interrupt.dispose();
      nodes.close();
    }
    printTally(context, tally, routes.stats());
    await file?.close();
  });
}

function printTally(context: CliContext, tally: Tally, { lookups, misroutes }: RouteStats): void {
  const { lastFailure, outcomes, tookUs } = tally;
  const { done, notApplied, unknown } = outcomes;
  const ms = (percent: number): number => Math.round(tookUs.percentile(percent) / 100) / 10;
  context.print({
    json: () => ({ ...outcomes, misroutes, lookups, p50Ms: ms(50), p99Ms: ms(99), maxMs: ms(100) }),
    text: () =>
      [
        `operations  ${done} done, ${notApplied} failed, ${unknown} uncertain`,
        `took        ${ms(50)} ms (p50), ${ms(99)} ms (p99), ${ms(100)} ms (longest)`,
        `routing     ${misroutes} misroutes, ${lookups} lookups`,
        ...(lastFailure === undefined ? [] : [`last error  ${lastFailure}`]),
      ].join("\n"),
  });
  if (notApplied + unknown > 0) context.setExitCode(EXIT.unavailable);
}

/** A line of JSON for each operation, in the order of their ends. */
async function openHistory(
  context: CliContext,
  file: string,
): Promise<{ add(entry: HistoryEntry): void; close(): Promise<void> }> {
  const fail = (cause: NodeJS.ErrnoException): never => {
    const message = `cannot write ${file} (${cause.code}): give --history another file`;
    throw new CliError({ message, cause });
  };
  const stream = (
    await open(path.resolve(context.cwd, file), "w", 0o600).catch(fail)
  ).createWriteStream();
  // It is told at the end.
  stream.on("error", () => undefined);
  return {
    add: ({ failures, servedBy, value, ...entry }) => {
      const by = servedBy === undefined ? null : { ...servedBy, epoch: String(servedBy.epoch) };
      const json = {
        ...entry,
        value: value ?? null,
        servedBy: by,
        failures: failures.map(failureJson),
      };
      stream.write(`${JSON.stringify(json)}\n`);
    },
    close: () => finished(stream.end()).catch(fail),
  };
}
