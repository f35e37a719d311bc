/**
 * Opens what a storage node is made of: its data directory, its mover, its ranges and its seat.
 * If any step fails, what was opened before it is closed again.
 */

import { knownOptions } from "../../common/base/text/unknown-options.ts";
import { untilAvailable } from "../client/until-available.ts";
import { SEAT_OPTIONS, type SeatOptions } from "../fence/seat-options.ts";
import type { NodeData } from "../fence/stores/node-data.ts";
import { freshNonce } from "../fence/process/fresh-nonce.ts";
import { OwnMeasures } from "../fence/load/own-measures.ts";
import { registerProcess } from "../fence/registration.ts";
import { Seat } from "../fence/seat.ts";
import type { SeatEvent } from "../fence/seat-events.ts";
import type { Host } from "../host/host.ts";
import { registeredAddress } from "../request/address.ts";
import { NodeObserver } from "./node-observer.ts";
import { keyRulesOf } from "../request/key/rules.ts";
import { withKeyspaces } from "./implied-keyspace.ts";
import {
  checkJoinOptions,
  drainTimesOf,
  type JoinOptions,
  keepsState,
  neededKeyspaces,
} from "./join-options.ts";
import { KnownKeyspaces, type KnownOptions } from "./known-keyspaces.ts";
import { RangeLife } from "./life/range-life.ts";
import { attachMover, type MoverAttachment } from "./moving/attach-mover.ts";
import { openOwnData } from "./own-data.ts";
import { Participants, type ParticipantsParts } from "./ranges/participants.ts";

export interface NodeParts {
  readonly host: Host;
  readonly options: JoinOptions;
  readonly seat: Seat;
  readonly keyspaces: KnownKeyspaces;
  readonly life: RangeLife;
  readonly observer: NodeObserver;
  readonly attachment: MoverAttachment | undefined;
  /** undefined: the node does not report its load. */
  readonly measures: OwnMeasures | undefined;
  readonly stopped: AbortSignal;
  /** Closes what was opened for the seat. `isClean`: the node has left. */
  readonly release: (isClean: boolean) => Promise<void>;
}

export interface NodeHooks extends Pick<ParticipantsParts, "node" | "warn"> {
  readonly isWorker: boolean;
  readonly onEvent: (event: SeatEvent) => void;
  readonly onStopped: () => void;
}

/** No range can be held before `build` is called: that takes further calls to the cluster. */
export async function openNode<Node>(
  host: Host,
  given: JoinOptions,
  hooks: NodeHooks,
  build: (parts: NodeParts) => Node,
): Promise<Node> {
  const { implied, options } = withKeyspaces(given, host.ensured);
  checkJoinOptions(options, hooks.isWorker);
  const world = { ...options, client: host.client, clock: host.clock, timers: host.timers };
  const { data, lineage, records } = await openOwnData(host, options, { ...hooks, implied });
  let renewals: ReturnType<typeof host.startRenewalThread>;
  const stopping = new AbortController();
  const stopped = stopping.signal;
  let attachment: MoverAttachment | undefined;
  const release = async (isClean: boolean): Promise<void> => {
    stopping.abort();
    await attachment?.close(isClean);
    await renewals?.close();
    await data.close();
    hooks.onStopped();
  };
  const keyspaces = new KnownKeyspaces(host, records, { ...needsOf(options, hooks), stopped });
  const observer = new NodeObserver(host, options.id, () => life.ranges.list());
  const life: RangeLife = new RangeLife({
    ...world,
    ...drainTimesOf(options),
    warn: hooks.warn,
    participants: new Participants({ ...hooks, observe: observer.change.bind(observer) }),
    keyspaces,
    stopped,
    onHealth: ({ range, status }) => observer.onHealth(range, status.sickness),
  });
  const measures = (options.reportLoad ?? true) ? new OwnMeasures() : undefined;
  let seat: Seat | undefined;
  try {
    if (options.renewalThread === true) renewals = host.startRenewalThread();
    const parts = { host, data, keyspaces, life, lineage, measures, stopped };
    attachment = await attachMover(options, parts);
    observer.plain = attachment?.plain;
    seat = await takeLocalSeat(host, stopped, {
      ...knownOptions(world, SEAT_OPTIONS),
      freshNonce,
      ...identityOf(data),
      nodeId: options.id,
      reportLoad: measures !== undefined,
      keepsState: keepsState(options.mover) || undefined,
      measures,
      lineage,
      ...placeOf(host, options, hooks),
      epochs: options.epochs ?? data,
      ...usersOf(life, observer),
      ...attachment?.seatOptions,
      voidProof: () => data.voidProof(),
      openSender: renewals?.openSender,
      onEvent: (event) => {
        life.onEvent(event);
        attachment?.onEvent(event);
        if (event.kind === "stopped") stopping.abort();
        hooks.onEvent(event);
        observer.onSeatEvent(event);
      },
    });
    return build({ ...parts, options, seat, observer, attachment, release });
  } catch (error) {
    await seat?.close({ release: true });
    await release(false);
    throw error;
  }
}

/** As `takeSeat`, and lists the node among those of its process until it has stopped. */
async function takeLocalSeat(
  { localNodes, log, watchPauses }: Host,
  stopped: AbortSignal,
  options: SeatOptions,
): Promise<Seat> {
  const registered = await untilAvailable(() => registerProcess(options, localNodes), options);
  // Only a log would show the pauses.
  const longestPauseMs = log && watchPauses?.(stopped);
  const seat = new Seat({ ...options, longestPauseMs }, registered);
  if (!stopped.aborted) localNodes?.add(seat);
  stopped.addEventListener("abort", () => localNodes?.delete(seat), { once: true });
  return seat;
}

function needsOf(options: JoinOptions, { isWorker }: NodeHooks): Omit<KnownOptions, "stopped"> {
  const needsPlacement = options.isHealthy !== undefined;
  return { own: neededKeyspaces(options), withCounts: isWorker, needsPlacement };
}

function usersOf(
  life: RangeLife,
  observer: NodeObserver,
): Pick<SeatOptions, "decideBounds" | "isHealthy" | "onGone" | "users"> {
  return {
    users: life,
    isHealthy: life.health?.isRenewed,
    decideBounds: life.decideBounds,
    onGone: (keyspace) => observer.onKeyspaceGone(keyspace),
  };
}

function identityOf(data: NodeData): Pick<SeatOptions, "dataUuid" | "machine" | "start"> {
  return { dataUuid: data.dataUuid, machine: data.machine, start: data.start };
}

/** A worker states its process, and a storage node its address and key rules. */
function placeOf(
  { member, sharesPorts }: Host,
  { address, key }: JoinOptions,
  { isWorker }: NodeHooks,
): Pick<SeatOptions, "addresses" | "exclusiveAddress" | "keyRules" | "member"> {
  if (isWorker) return { addresses: [], exclusiveAddress: undefined, member };
  const exclusiveAddress = sharesPorts === true || undefined;
  const keyRules = key === undefined ? undefined : keyRulesOf(key);
  return { addresses: [registeredAddress(address)], exclusiveAddress, keyRules, member: undefined };
}
