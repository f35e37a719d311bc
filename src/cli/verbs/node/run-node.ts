// A reference owner: takes a seat, prints what happens to it, and gives its ranges up at Ctrl-C.
// It keeps no data and listens nowhere; what it shows is the life of a lease.
import { largest } from "../../../common/base/collections/extremes.ts";
import type { WaitOptions } from "../../../library/client/until-available.ts";
import type { RenewalThread } from "../../../library/fence/grpc/renewal-thread.ts";
import type { NodeData } from "../../../library/fence/stores/node-data.ts";
import type { Seat } from "../../../library/fence/seat.ts";
import type { SeatOptions } from "../../../library/fence/seat-options.ts";
import type { SeatEvent } from "../../../library/fence/seat-events.ts";
import { EXIT, reasonRow } from "../../../common/wire/errors.ts";
import { type CliContext, toJsonText } from "../../context.ts";
import { KeyspaceKinds } from "../directory/keyspace-kinds.ts";
import { CliError } from "../../messages/failure.ts";
import { durationToText, wallTimeToText } from "../../render/duration.ts";
import { countText } from "../../render/table.ts";
import type { Connection, VerbWorld } from "../../verb-world.ts";
import type { NodeStart } from "./node-start.ts";
import { isRangeEvent, seatEventJson, seatEventText } from "./seat-lines.ts";
import type { ServedKeyspaces } from "../../../library/fence/served-keyspaces.ts";
import { servedKeyspaces } from "./served-keyspaces.ts";

/** What a node needs beside the connection; loaded when a node is run. */
export interface NodeWorld extends Pick<VerbWorld, "catchInterrupt" | "wallNow"> {
  readonly clock: SeatOptions["clock"];
  readonly timers: SeatOptions["timers"];
  readonly freshNonce: SeatOptions["freshNonce"];
  /** Throws a NodeDataError. */
  openNodeData(dataDir: string): Promise<NodeData>;
  takeSeat(options: SeatOptions): Promise<Seat>;
  /** A thread that renews by these servers. */
  startRenewals(endpoints: readonly string[], tls: Connection["tls"]): Promise<RenewalThread>;
  /** Begins to measure how long this process stands still at times. */
  watchPauses(): NonNullable<SeatOptions["longestPauseMs"]>;
}

export interface RunNodeOptions {
  readonly nodeId: string;
  readonly addresses: readonly string[];
  readonly zone: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly capacity: number;
  readonly keyspaces: ServedKeyspaces | undefined;
  readonly dataDir: string;
  readonly keepOnExit: boolean;
  readonly quiet: boolean;
}

export async function runNode(
  world: NodeWorld,
  context: CliContext,
  { connection, start }: { readonly connection: Connection; readonly start: NodeStart },
  options: RunNodeOptions,
): Promise<void> {
  const interrupt = world.catchInterrupt();
  const data = await openData(world, options.dataDir);
  let renewals: RenewalThread | undefined;
  try {
    renewals = await world.startRenewals(connection.endpoints, connection.tls);
    const parts = { connection, data, renewals, options };
    const seat = await start.register(interrupt.signal, (waiting) =>
      register(world, context, { ...parts, waiting }),
    );
    if (seat === undefined) return;
    const closing = new Promise<void>((resolve, reject) => {
      const close = (): void => {
        closeSeat(seat, context, options).then(resolve, reject);
      };
      if (interrupt.signal.aborted) close();
      else interrupt.signal.addEventListener("abort", close, { once: true });
    });
    const printed = printEvents(seat, { world, context, connection, options });
    const stopped = await Promise.race([printed, closing.then(() => printed)]);
    if (stopped === undefined) {
      await closing;
    } else {
      await seat.close({ release: false });
      throw stoppedError(stopped);
    }
  } finally {
    interrupt.dispose();
    await renewals?.close();
    await data.close();
  }
}

async function openData(world: NodeWorld, dataDir: string): Promise<NodeData> {
  try {
    return await world.openNodeData(dataDir);
  } catch (error) {
    throw dataFailure(error) ?? error;
  }
}

/** Of a NodeDataError, known by its code so that verbs without a node load no store. */
export function dataFailure(error: unknown): CliError | undefined {
  if (!(error instanceof Error) || error.name !== "NodeDataError") return undefined;
  const isLocked = "code" in error && error.code === "locked";
  const exit = isLocked ? EXIT.conflict : EXIT.failed;
  return new CliError({ message: error.message, exit, cause: error });
}

async function register(
  world: NodeWorld,
  context: CliContext,
  parts: {
    readonly connection: Connection;
    readonly data: NodeData;
    readonly renewals: RenewalThread;
    readonly options: RunNodeOptions;
    readonly waiting: WaitOptions;
  },
): Promise<Seat> {
  const { connection, data, renewals, options, waiting } = parts;
  const { nodeId, addresses, zone, labels, capacity } = options;
  const keyspaces = await servedKeyspaces(connection.client, options, {
    ...waiting,
    timers: world.timers,
  });
  return world.takeSeat({
    client: connection.client,
    nodeId,
    dataUuid: data.dataUuid,
    addresses,
    zone,
    labels,
    capacity,
    keyspaces,
    clock: world.clock,
    timers: world.timers,
    start: data.start,
    voidProof: () => data.voidProof(),
    epochs: data,
    freshNonce: world.freshNonce,
    openSender: renewals.openSender,
    longestPauseMs: world.watchPauses(),
    registerDeadlineMs: context.options.timeoutMs,
    ...waiting,
  });
}

/** Prints until the seat has ended; answers the last event if the seat ended by itself. */
export async function printEvents(
  seat: Seat,
  parts: {
    readonly world: Pick<VerbWorld, "wallNow">;
    readonly context: CliContext;
    readonly connection: Connection;
    readonly options: Pick<RunNodeOptions, "quiet">;
  },
): Promise<Extract<SeatEvent, { kind: "stopped" }> | undefined> {
  const { world, context, connection, options } = parts;
  const kinds = new KeyspaceKinds(connection.client, { deadlineMs: context.options.timeoutMs });
  let lastRefusal: string | undefined;
  for await (const event of seat.events()) {
    const at = world.wallNow();
    if (event.kind === "stopped" && event.reason !== undefined) return event;
    if (event.kind === "renewed" && options.quiet) continue;
    // The same refusal again and again is one line.
    const refusal = event.kind === "refused" ? `${event.what} ${event.reason}` : undefined;
    if (refusal !== undefined && refusal === lastRefusal) continue;
    lastRefusal = refusal;
    if (isRangeEvent(event) && !kinds.has(event.keyspace)) await kinds.learn([event.keyspace]);
    context.stdout.write(
      context.options.output === "json"
        ? `${toJsonText(seatEventJson(event, at, kinds.kindOf))}\n`
        : `${wallTimeToText(at)}  ${seatEventText(event, kinds.kindOf)}\n`,
    );
  }
  return undefined;
}

async function closeSeat(seat: Seat, context: CliContext, options: RunNodeOptions): Promise<void> {
  const holds = seat.holds().filter(({ remainingMs }) => (remainingMs ?? 0) > 0);
  const lastMs = Math.max(0, largest(holds.map(({ remainingMs }) => remainingMs ?? 0)));
  if (options.keepOnExit && holds.length > 0) {
    context.note(
      `keeping ${countText(holds.length, "range")}: they stay with ${seat.nodeId} for about ` +
        `${durationToText(lastMs)}, until their leases end`,
    );
  } else if (holds.length > 0) {
    context.note(`releasing ${countText(holds.length, "range")}`);
  }
  await (options.keepOnExit ? seat.close({ release: false }) : seat.leave());
}

export function stoppedError(event: Extract<SeatEvent, { kind: "stopped" }>): CliError {
  const reason = event.reason ?? "LOST_AUTHORITY";
  return new CliError({
    message: `storage node stopped: ${event.message}`,
    exit: reasonRow(reason).exit,
    reason,
  });
}
