// `cadastre demo tour`: a cluster, storage nodes and a load, all real processes on this machine.
// It kills a node, adds one, drains one, moves a range with its data and destroys a disk, and says
// what the clients saw of each step.
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { type Cadastre, connect } from "../../../../index.ts";
import type { CliContext } from "../../../context.ts";
import { readClusterFile } from "../../dev/cluster-file.ts";
import { readMarker } from "../../dev/folder.ts";
import { CliError, usageError } from "../../../messages/failure.ts";
import { durationToText } from "../../../render/duration.ts";
import { countText } from "../../../render/table.ts";
import type { VerbWorld } from "../../../verb-world.ts";
import { Child } from "./child.ts";
import { Fleet } from "./fleet.ts";
import { LocalFleet } from "./local-fleet.ts";
import { type DiskLossStage, showDiskLoss } from "./show-disk-loss.ts";
import { LOCAL_KEYSPACE, type MoveStage, showMove } from "./show-move.ts";
import { Writers } from "./writers.ts";

const KEYSPACE = "tour";
/** Away from the ports of `cadastre dev`, which may be running too. */
const BASE_PORT = 7800;
const PARTITIONS = 24;
const LEASE_MS = 3_000;
/** The first server takes three ports, and the second begins ten after the first. */
const FLEET_PORT_OFFSET = 3;
const LOCAL_FLEET_PORT_OFFSET = 8;
const REPLICA_PORT_OFFSET = 13;
/** The load runs on after each step, so that the requests which the step delayed count for it. */
const AFTER_STEP_MS = 1_500;

export interface TourOptions {
  readonly basePort?: number | undefined;
  /** Default: a temporary folder that is removed at the end. */
  readonly dataDir?: string | undefined;
}

interface Stage extends MoveStage, DiskLossStage {
  readonly context: CliContext;
  readonly fleet: Fleet;
}

/** Throws a CliError unless the tour ran to its end and no acknowledged write was lost. */
export async function runTour(
  world: VerbWorld,
  context: CliContext,
  options: TourOptions,
): Promise<void> {
  const { dataDir } = options;
  const say = (line: string): void => {
    if (context.options.output !== "json") context.stdout.write(`${line}\n`);
  };
  const folder =
    dataDir === undefined
      ? mkdtempSync(path.join(tmpdir(), "cadastre-tour-"))
      : path.resolve(context.cwd, dataDir);
  const basePort = basePortOf(folder, options.basePort);
  const interrupt = world.catchInterrupt();
  const { signal } = interrupt;
  const cluster = new Child("the cluster", [
    "dev",
    `--data-dir=${folder}`,
    `--base-port=${basePort}`,
  ]);
  let cadastre: Cadastre | undefined;
  let fleet: Fleet | undefined;
  let localFleet: LocalFleet | undefined;
  try {
    say(`Starting a cluster at port ${basePort}, with its data in ${folder}.`);
    await cluster.ready(() => {
      signal.throwIfAborted();
      return cluster.pid !== undefined && readClusterFile(folder)?.launcher?.pid === cluster.pid;
    });
    const servers = readClusterFile(folder)?.servers ?? [];
    const endpoints = servers.map(({ grpc }) => grpc);
    for (const { http } of servers.slice(0, 1)) say(`Watch it in the console: http://${http}/`);
    cadastre = connect(endpoints);
    const firstPort = basePort + FLEET_PORT_OFFSET;
    fleet = new Fleet({
      client: cadastre.client,
      endpoints,
      keyspace: KEYSPACE,
      folder,
      firstPort,
    });
    localFleet = new LocalFleet({ endpoints, keyspace: LOCAL_KEYSPACE, folder });
    const localPort = basePort + LOCAL_FLEET_PORT_OFFSET;
    const places = { endpoints, folder, localPort, replicaPort: basePort + REPLICA_PORT_OFFSET };
    await play({ context, cadastre, fleet, localFleet, ...places, signal, say });
  } catch (error) {
    throw signal.aborted ? new CliError({ message: "the tour was interrupted" }) : error;
  } finally {
    await cadastre?.close();
    await Promise.all([fleet?.close(), localFleet?.close(), cluster.end("SIGTERM")]);
    if (dataDir === undefined) rmSync(folder, { recursive: true, force: true });
    interrupt.dispose();
  }
}

/** Servers that have run keep each other's addresses, so they cannot all move to new ports. */
function basePortOf(folder: string, wanted: number | undefined): number {
  const kept = existsSync(path.join(folder, "s1")) ? readMarker(folder)?.basePort : undefined;
  if (kept === undefined || (wanted ?? kept) === kept) return wanted ?? kept ?? BASE_PORT;
  throw usageError(
    `${folder} holds a cluster at port ${kept}, not ${wanted}`,
    "leave out --base-port, or give another --data-dir",
  );
}

async function play(stage: Stage): Promise<void> {
  const { cadastre, context, fleet, say, signal } = stage;
  const { ownership } = cadastre.client;
  const settings = { partitions: PARTITIONS, data: "shared", leaseMs: LEASE_MS } as const;
  await cadastre.ensureKeyspace(KEYSPACE, settings);
  say(`Keyspace ${KEYSPACE} has ${PARTITIONS} ranges and leases of ${durationToText(LEASE_MS)}.`);
  say("\nStarting storage nodes a, b and c, which keep their values in one shared store.");
  await fleet.start("a", "b", "c");
  // An earlier tour in this folder has left node a drained.
  await ownership.drainNode({ nodeId: "a", undrain: true });
  say(`  Ranges per node: ${await fleet.balanced(["a", "b", "c"], signal)}.`);

  const writers = new Writers(await cadastre.routes(KEYSPACE));
  let failed = 0;
  const sayTally = (of: Writers): void => {
    const tally = of.takeTally();
    failed += tally.failed;
    say(
      `  ${countText(tally.acknowledged, "write")} acknowledged, ` +
        `${countText(tally.failed, "failed request")}; ` +
        `the slowest took ${seconds(tally.slowestMs)}.`,
    );
  };
  const step = async (title: string, act: () => unknown, owners: string[]): Promise<void> => {
    say(`\n${title}`);
    const startMs = performance.now();
    await act();
    const shares = await fleet.balanced(owners, signal);
    say(`  Ranges per node after ${seconds(performance.now() - startMs)}: ${shares}.`);
    await delay(AFTER_STEP_MS, undefined, { signal });
    sayTally(writers);
  };
  try {
    say("Clients are writing from now on.");
    await delay(AFTER_STEP_MS, undefined, { signal });
    const kill = "Killing node b with SIGKILL. Its ranges move when its lease has expired.";
    await step(kill, () => fleet.end("b", "SIGKILL"), ["a", "c"]);
    const add = "Adding node d. The others hand it its share.";
    await step(add, () => fleet.start("d"), ["a", "c", "d"]);
    const drain = "Draining node a. It finishes its requests and hands its ranges over.";
    await step(drain, () => ownership.drainNode({ nodeId: "a" }), ["c", "d"]);
  } catch (error) {
    void writers.stop();
    throw error;
  }
  const readings = [await writers.verify()];
  failed += writers.takeTally().failed;
  const readBack = async (of: Writers): Promise<void> => {
    readings.push(await of.verify());
    sayTally(of);
  };
  await readBack(await showMove(stage, LEASE_MS));
  await showDiskLoss(stage, LEASE_MS, readBack);
  const checked = readings.reduce((sum, reading) => sum + reading.checked, 0);
  const lost = readings.flatMap((reading) => reading.lost);
  context.print({
    json: () => ({ acknowledgedWrites: checked, lostWrites: lost.length, failedRequests: failed }),
    text: () =>
      `\nRead back ${countText(checked, "acknowledged write")}: ${lost.length} lost. ` +
      `${countText(failed, "failed request")} in all.`,
  });
  if (readings.some((reading) => reading.checked === 0)) {
    throw new CliError({ message: "no write was acknowledged in one part of the tour" });
  }
  if (lost.length > 0) throw new CliError({ message: `the write of key ${lost[0]} was lost` });
}

function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(2)} s`;
}
