/**
 * Stands between the parts of a simulated server: everything that it sends, stores, steps and
 * applies passes the checkers, and the points at which it can be made to die.
 */

import { assert } from "../../../src/common/base/assert.ts";
import type { GroupId } from "../../../src/common/base/brands.ts";
import type { EventHistory } from "../../../src/directory/fanout/history.ts";
import { Digest } from "../../../src/directory/machine/common/digest.ts";
import type { GroupMachine, SnapshotCut } from "../../../src/directory/machine/group.ts";
import { isJoint } from "../../../src/directory/raft/configuration.ts";
import { checkStep } from "../invariants/raft.ts";
import type { RaftConfig } from "../../../src/directory/raft/types.ts";
import type { GroupSnapshots } from "../../../src/directory/replica/snapshots/group-snapshots.ts";
import type { LogStore, Transport } from "../../../src/directory/replica/ports.ts";
import type { Replica } from "../../../src/directory/replica/replica.ts";
import type { ServerConfig } from "../../../src/directory/server/config/schema.ts";
import type { ServerCore } from "../../../src/directory/server/process/server-core.ts";
import type { FaultyNetwork } from "../../kit/faults/faulty-network.ts";
import type { ProcessClock } from "../../kit/virtual/process-clock.ts";
import type { VirtualClock } from "../../../src/testing/virtual/virtual-clock.ts";
import { ROOT } from "../../kit/virtual/cluster.ts";
import type { StoresChecker } from "../checkers/raft/p09-stores.ts";
import { IdleChecker } from "../checkers/raft/idle-groups.ts";
import { checkHistory } from "../checkers/p22-bounds.ts";
import type { GroupProperties, Properties } from "../properties/group-properties.ts";
import type { Shape } from "../shape.ts";
import type { CrashPoint, SimServer, SnapshotOrigin } from "./sim-server.ts";
import { countStep, stepToNumbers, stepToText } from "../runner/step-notes.ts";
import type { Trace } from "../runner/trace.ts";

export interface ServerObserverOptions {
  readonly world: VirtualClock;
  readonly network: FaultyNetwork;
  readonly shape: Shape;
  readonly trace: Trace;
  readonly properties: () => Properties;
  readonly stores: StoresChecker;
  readonly onPassed: (server: SimServer, point: CrashPoint) => void;
  /** A leader has begun to change the voters; nobody has heard of it yet. */
  readonly onJointBegun: (server: SimServer, group: GroupId) => void;
  /** A snapshot's file is whole, and the write that names it is about to begin. */
  readonly onSnapshot: (server: SimServer, origin: SnapshotOrigin) => void;
  /** A leader has appended the entry by which something ends; nobody has heard of it yet. */
  readonly onDue: (server: SimServer) => void;
  readonly onBug: (error: unknown) => void;
}

/** Histories are counted at every so many entries. */
const HISTORY_EVERY = 64;
/** More than a checkpointer leaves for a restart to replay. */
const COSTLY_MS = 2_000;

export class ServerObserver {
  readonly #options: ServerObserverOptions;

  constructor(options: ServerObserverOptions) {
    this.#options = options;
  }

  transport(server: SimServer, clock: ProcessClock, inner: Transport): Transport {
    const { network, stores, onPassed } = this.#options;
    return {
      send: (to, envelope) => {
        // What is said to one that has not been met goes nowhere.
        if (clock.isKilled || !network.haveMet(server.id, to)) return;
        const { group, message } = envelope;
        const outbound = { to: envelope.to, message };
        stores.onSend(server.id, envelope);
        this.#propertiesOf(group).onSend(server.id, envelope.from, outbound);
        inner.send(to, envelope);
        onPassed(server, "sends");
      },
    };
  }

  store(server: SimServer, inner: LogStore): LogStore {
    const { clock } = server;
    const { onPassed } = this.#options;
    return {
      submit: (step) => {
        if (clock.isKilled) return;
        inner.submit({
          ...step,
          onDurable: () => {
            onPassed(server, "hearsDurable");
            if (!clock.isKilled) step.onDurable();
          },
        });
        onPassed(server, "submits");
      },
      close: () => inner.close(),
    };
  }

  /** Nobody hears a server whose store has fallen back: what it does to itself is no matter. */
  groups(server: SimServer, clock: ProcessClock, core: ServerCore, config: ServerConfig): void {
    if (this.#options.stores.isFallen(server.id)) return;
    const { root, shards } = core.groups;
    const host = { raft: config.raft };
    this.#replica(server, clock, root.replica, host);
    for (const { access, history } of shards.values()) {
      this.#replica(server, clock, access.replica, host);
      this.#history(server, access.replica.machine, history);
      this.#work(server, access.replica.snapshots);
    }
  }

  #work(server: SimServer, snapshots: GroupSnapshots): void {
    const applied = snapshots.applied.bind(snapshots);
    snapshots.applied = (work) => {
      applied(server.hasCostlyEntry ? { ...work, ms: COSTLY_MS } : work);
      server.hasCostlyEntry = false;
    };
  }

  /** What it keeps for watches after the entries before this one. */
  #history<Request, Answer, Event>(
    { id }: SimServer,
    machine: GroupMachine<Request, Answer, Event>,
    history: EventHistory,
  ): void {
    const apply: GroupMachine<Request, Answer, Event>["apply"] = machine.apply.bind(machine);
    machine.apply = (meta, request) => {
      const isDue = meta.index % HISTORY_EVERY === 0;
      if (isDue) checkHistory(this.#options.shape.history, history, `server ${id}`);
      return apply(meta, request);
    };
  }

  /** Stands between the host and its core and machine. */
  #replica<Request, Answer, Event>(
    server: SimServer,
    clock: ProcessClock,
    replica: Replica<Request, Answer, Event>,
    { raft }: Pick<ServerConfig, "raft">,
  ): void {
    const { world, shape, stores, trace, onPassed } = this.#options;
    const { core, group, self } = replica;
    const properties = this.#propertiesOf(group);
    const config: RaftConfig = {
      ...raft,
      ...shape.raftBounds,
      logTrailingBytes: shape.storage.logTrailingBytes,
      group,
      self,
      seed: 0,
    };
    properties.onRestart(server.id, core);
    if (isJoint(core.configuration.configuration)) trace.count("jointRestarts");
    const runStep = core.step.bind(core);
    let before = core.status();
    const idleChecker = new IdleChecker(config);
    core.step = (input) => {
      const output = runStep(input);
      if (clock.isKilled) return output;
      const after = checkStep({ config, core, before, input, output });
      const trueMs = world.nowMs();
      const step = { server: server.id, group, core, before, after, input, output, trueMs };
      trace.note(stepToNumbers(step), () => stepToText(step));
      properties.onStep(step);
      idleChecker.onStep(step);
      const leadsIdle = after.role === "leader" && core.isIdle;
      if (leadsIdle) checkMayIdle(replica.machine.nextDueMs());
      countStep(trace, step);
      const isLeader = after.role === "leader";
      if (isLeader && after.commitIndex > before.commitIndex) {
        const { lastIndex } = server.model.durable(group);
        stores.onCounted(server.id, group, after.term, Math.min(after.commitIndex, lastIndex));
      }
      const isElected = isLeader && before.role !== "leader";
      const isJointBegun = isJoint(after.configuration) && !isJoint(before.configuration);
      if (isLeader && isJointBegun) this.#options.onJointBegun(server, group);
      if (output.persist?.snapshot !== undefined) {
        this.#options.onSnapshot(server, input.kind === "snapshotTaken" ? "taken" : "fetched");
      }
      if (group !== ROOT && output.proposed.length > 0) {
        const dueMs = replica.machine.nextDueMs() ?? Infinity;
        if (dueMs <= (core.leaderTimeMs ?? 0)) this.#options.onDue(server);
      }
      before = after;
      if (isElected) onPassed(server, "leads");
      return output;
    };
    this.#machine(server, clock, replica);
  }

  #machine<Request, Answer, Event>(
    server: SimServer,
    clock: ProcessClock,
    { machine, group }: Replica<Request, Answer, Event>,
  ): void {
    const { trace, onPassed } = this.#options;
    const properties = this.#propertiesOf(group) as unknown as GroupProperties<
      Request,
      Answer,
      Event
    >;
    const who = `server ${server.id}, group ${group}`;
    const apply: GroupMachine<Request, Answer, Event>["apply"] = machine.apply.bind(machine);
    let appliedTo = 0;
    machine.apply = (meta, request) => {
      if (clock.isKilled) return apply(meta, request);
      // Whatever lies between came from a snapshot: at the start, or installed.
      if (appliedTo !== meta.index - 1) properties.onState(who, meta.index - 1, machine.digest());
      appliedTo = meta.index;
      const applied = apply(meta, request);
      properties.onApplied(who, machine, meta, applied);
      onPassed(server, "applies");
      return applied;
    };
    const openCut = machine.openCut.bind(machine);
    // A digest is made of a cut as well.
    let isDigesting = false;
    machine.openCut = (pieceBytes) => {
      if (clock.isKilled || isDigesting) return openCut(pieceBytes);
      isDigesting = true;
      properties.onState(who, machine.revision, machine.digest());
      isDigesting = false;
      trace.count("checkpoints");
      // It is written while entries are applied, and few are ever read again.
      const cut = openCut(pieceBytes ?? this.#options.shape.checkpoints.pieceBytes);
      return digested(cut, (digest) => {
        try {
          properties.onState(`the checkpoint of ${who}`, cut.revision, digest);
        } catch (error) {
          // Thrown, it would pass for a failure of the disk.
          this.#options.onBug(error);
        }
      });
    };
  }

  #propertiesOf(group: GroupId): GroupProperties<never, never, never> {
    const { root, shard } = this.#options.properties();
    return group === ROOT ? root : shard;
  }
}

function checkMayIdle(dueMs: number | undefined): void {
  assert(dueMs === undefined, "R33: no group idles while a lease runs");
}

/** The same cut, which tells at its end what it has given. */
function digested(cut: SnapshotCut, onWhole: (digest: string) => void): SnapshotCut {
  const digest = new Digest();
  return {
    revision: cut.revision,
    next: () => {
      const piece = cut.next();
      if (piece === undefined) onWhole(digest.hex());
      else digest.update(piece);
      return piece;
    },
    close: () => cut.close(),
  };
}
