/**
 * Loading a backup into state machines, which reject any state that breaks their invariants. It
 * takes as much memory as a server does for the same state.
 */

import {
  generationOf,
  type GroupId,
  REVISION_INDEX_LIMIT,
  ROOT_GROUP,
} from "../../common/base/brands.ts";
import type { GroupMachine, SnapshotRestore } from "../machine/group.ts";
import { RootMachine } from "../machine/root/machine.ts";
import { ShardMachine } from "../machine/shard/machine.ts";
import type { Entry } from "../raft/types.ts";
import { BackupError, damagedBackup } from "./errors.ts";
import { type BackupHeader, decodeBackup, type Pieces } from "./format.ts";
import { endSplits } from "./splits.ts";

type Machine = RootMachine | ShardMachine;

export interface LoadedBackup {
  readonly header: BackupHeader;
  readonly sha256: string;
  /** One for each group of the header. */
  readonly machines: readonly Machine[];
}

/** The state of a whole cluster. */
export interface ClusterImage {
  readonly root: RootMachine;
  readonly shards: readonly ShardMachine[];
}

/** Throws a BackupError for anything but a sound backup. */
export async function loadBackup(pieces: Pieces): Promise<LoadedBackup> {
  let header: BackupHeader | undefined;
  let sha256 = "";
  const loaders: GroupLoader[] = [];
  for await (const frame of decodeBackup(pieces)) {
    if (frame.kind === "header") header = frame.header;
    else if (frame.kind === "end") sha256 = frame.sha256;
    else {
      let loader = loaders.at(-1);
      if (loader?.machine.group !== frame.group) {
        const next = header?.groups[loaders.length];
        if (next?.group !== frame.group) throw damagedBackup("its groups are out of order");
        loader = new GroupLoader(next);
        loaders.push(loader);
      }
      if (frame.kind === "state") loader.takeState(frame.bytes);
      else loader.takeEntry(frame.entry);
    }
  }
  if (loaders.length !== header?.groups.length) throw damagedBackup("a group is missing");
  for (const loader of loaders) loader.finishState();
  return { header, sha256, machines: loaders.map(({ machine }) => machine) };
}

/** Reads only as far as the root group, which comes first. Throws a BackupError. */
export async function loadRoot(pieces: Pieces): Promise<RootMachine> {
  let loader: GroupLoader | undefined;
  for await (const frame of decodeBackup(pieces)) {
    if (frame.kind === "header")
      loader = frame.header.groups[0] && new GroupLoader(frame.header.groups[0]);
    else if (frame.kind === "end" || frame.group !== ROOT_GROUP) break;
    else if (frame.kind === "state") loader?.takeState(frame.bytes);
    else loader?.takeEntry(frame.entry);
  }
  loader?.finishState();
  if (loader?.machine instanceof RootMachine) return loader.machine;
  throw damagedBackup("it does not hold a cluster's root group");
}

/** Throws a BackupError unless these are the root and exactly its shards, of one generation. */
export function imageOf(machines: readonly Machine[]): ClusterImage {
  const [root, ...shards] = machines.toSorted((a, b) => a.group - b.group);
  const cluster = root instanceof RootMachine ? root.state.cluster : undefined;
  if (!(root instanceof RootMachine) || cluster === undefined) {
    throw damagedBackup("it does not hold a cluster's root group");
  }
  if (shards.map(({ group }) => group).join() !== cluster.shardGroups.join()) {
    throw damagedBackup("its metadata shards are not those of its root group");
  }
  if (shards.some(({ revision }) => generationOf(revision) !== generationOf(root.revision))) {
    throw damagedBackup("its groups are of different generations");
  }
  return { root, shards: shards.filter((shard) => shard instanceof ShardMachine) };
}

/** As {@link imageOf}, for groups that may be at different steps of shard splits. */
export function survivingImageOf(machines: readonly Machine[]): ClusterImage {
  const root = machines.find((machine) => machine instanceof RootMachine);
  const shards = machines.filter((machine) => machine instanceof ShardMachine);
  return imageOf(root?.state.cluster ? [root, ...endSplits(root.state, shards)] : machines);
}

class GroupLoader {
  readonly machine: Machine;
  readonly #revision: number;
  #restore: SnapshotRestore | undefined;

  constructor({ group, revision }: BackupHeader["groups"][number]) {
    const generation = generationOf(revision);
    this.machine =
      group === ROOT_GROUP ? new RootMachine(generation) : new ShardMachine(group, generation);
    this.#revision = revision;
    this.#restore = this.machine.beginRestore();
  }

  takeState(bytes: Uint8Array): void {
    if (this.#restore === undefined) throw damagedBackup("a snapshot follows its log entries");
    const accepted = this.#restore.accept(bytes);
    if (!accepted.ok) throw unreadable(this.machine.group, accepted.error);
  }

  finishState(): void {
    if (this.#restore === undefined) return;
    const finished = this.#restore.finish();
    this.#restore = undefined;
    if (!finished.ok) throw unreadable(this.machine.group, finished.error);
    if (this.machine.revision !== this.#revision) throw damagedBackup("a revision does not match");
  }

  takeEntry(entry: Entry): void {
    this.finishState();
    const { machine } = this;
    const isNext = entry.index === (machine.revision % REVISION_INDEX_LIMIT) + 1;
    if (!isNext || entry.index >= REVISION_INDEX_LIMIT || entry.timeMs < machine.state.timeMs) {
      throw damagedBackup("its log entries are out of order");
    }
    applyEntry(machine as GroupMachine<unknown, unknown, unknown>, entry);
  }
}

/** As a replica applies it. */
function applyEntry(machine: GroupMachine<unknown, unknown, unknown>, entry: Entry): void {
  const { index, kind, payload, term, timeMs } = entry;
  let request = kind === "configuration" ? machine.expireRequest() : undefined;
  if (kind === "command") {
    const decoded = machine.decodeRequest(payload);
    if (!decoded.ok) throw unreadable(machine.group, `entry ${index}: ${decoded.error}`);
    request = decoded.value;
  }
  machine.apply({ index, term, timeMs, isSuccession: kind === "succession" }, request);
}

/** The checksums passed, so the likely cause is a newer program. */
function unreadable(group: GroupId, why: string): BackupError {
  return new BackupError(
    `group ${group} of the backup cannot be read (${why})`,
    "use the version of cadastre that wrote it, or a later one",
  );
}
