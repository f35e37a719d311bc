/**
 * What a replica is started with: its stored state, its machine, its ports and its callbacks.
 */

import type { ReplicaId } from "../../common/base/brands.ts";
import type { AppliedEntry, GroupMachine, Packer } from "../machine/group.ts";
import type { Message } from "../raft/messages.ts";
import type { Transition } from "../raft/output.ts";
import type { RaftConfig } from "../raft/types.ts";
import type { ApplySlices } from "./apply/apply-slices.ts";
import type { Clock, LoadedReplica, Logger, LogStore, Timers } from "./ports.ts";
import type { SnapshotPorts } from "./snapshots/group-snapshots.ts";

export interface ReplicaOptions<Request, Answer, Event> {
  readonly loaded: LoadedReplica;
  /** Group and self come from `loaded`. The seed is fresh for every start. */
  readonly raft: Omit<RaftConfig, "group" | "self">;
  readonly machine: GroupMachine<Request, Answer, Event>;
  /** Without it, each request is an entry of its own. */
  readonly packer?: Packer<Request, Answer> | undefined;
  readonly store: LogStore;
  readonly snapshots: SnapshotPorts;
  readonly clock: Clock;
  readonly timers: Timers;
  /** Shared by the groups of a server. */
  readonly slices: ApplySlices;
  readonly logger: Logger;
  readonly send: (to: ReplicaId, message: Message) => void;
  readonly onApplied: (applied: AppliedEntry<Answer, Event>, request: Request | undefined) => void;
  /** The machine's state was replaced by a snapshot's: what was read of the former is past. */
  readonly onReplaced: () => void;
  /** The core's role or leader changed, or a leader became ready. */
  readonly onTransition: (transition: Transition) => void;
  /**
   * It cannot go on: an entry or a snapshot that this version cannot read, or a damaged snapshot.
   * One line, with what to do. The replica has stopped exactly there.
   */
  readonly onHalt: (reason: string) => void;
}
