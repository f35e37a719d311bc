/**
 * What the `cadastre` entry point needs from its environment. connect.ts supplies the real process,
 * and `createTestCluster` supplies in-memory stand-ins.
 */

import type { RequestListener, Server } from "node:http";
import type { WaitOptions } from "../client/until-available.ts";
import type { Client } from "../client/client.ts";
import type { Clock, Timers } from "../client/ports.ts";
import type { RenewalThread } from "../fence/grpc/renewal-thread.ts";
import type { NodeData } from "../fence/stores/node-data.ts";
import type { NodeAgent } from "../http-client/node-agent.ts";
import type { MoverLimits } from "../replication/limits.ts";
import type { OpenTransfer } from "../replication/ports.ts";
import type { RevocationSource } from "../../common/tls/revoked-peer.ts";
import type { TlsFiles } from "../../common/tls/tls-files.ts";
import type { Log } from "../observe/log.ts";

/** The time of alarms, in ms since 1970. It decides nothing about ownership. */
export interface WallClock {
  nowMs(): number;
  /** Takes a time that a program has reckoned from `Date.now`. */
  fromDate(atMs: number): number;
}

export interface Host {
  readonly client: Client;
  /** Keeps counting while the machine is suspended, because leases are measured with it. */
  readonly clock: Clock;
  readonly timers: Timers;
  /** Only virtual time sets it. Default: `Date.now`. */
  readonly wall?: WallClock | undefined;
  /** Opens the connections of `routes.fetch`. */
  readonly agent: NodeAgent;
  /** The files of `connect`'s option `tls`. */
  readonly tls?: TlsFiles | undefined;
  /** The cluster's revocation list, if there is `tls`. */
  readonly revocations?: RevocationSource | undefined;
  /** Writes to `connect`'s option `logger`. */
  readonly log?: Log | undefined;
  /** The member name that this connection's workers state. No other connection has it. */
  readonly member?: string | undefined;
  /** The process is a `node:cluster` worker, so other processes may listen on its ports. */
  readonly sharesPorts?: boolean | undefined;
  /** The running nodes of this process, on all its connections. They may share an address. */
  readonly localNodes?: Set<{ readonly nodeId: string }> | undefined;
  /** The first keyspaces that the application has ensured through this connection. */
  readonly ensured?: ReadonlySet<string> | undefined;
  /** Aborts when the connection begins to close. */
  readonly closing?: AbortSignal | undefined;
  /** Throws a NodeDataError. */
  openNodeData(dataDir: string): Promise<NodeData>;
  /** The address to bind for a transfer port, or a rejection. Absent where there is no network. */
  readonly checkTransferAddress?: (address: string, waiting: WaitOptions) => Promise<string>;
  /** Opens the port on which a node with a mover receives data. */
  readonly openTransfer: OpenTransfer;
  /** Only the simulation sets them. */
  readonly moverLimits?: MoverLimits | undefined;
  /** Returns undefined where there are no threads. */
  startRenewalThread(): RenewalThread | undefined;
  /** Calls `leave` when one of the signals arrives. The returned function unsubscribes. */
  onSignals(signals: readonly NodeJS.Signals[], leave: () => Promise<boolean>): () => void;
  /** Measures the event loop's pauses until the signal. Absent in virtual time. */
  readonly watchPauses?: (stopped: AbortSignal) => () => number;
  /** A node has stopped by itself, and the application does not listen for that. */
  readonly onUnheardFailure?: () => void;
  /** Reports that the node at this address has an HTTP handler. */
  onHttpListener(address: string, listener: RequestListener | Server): void;
}
