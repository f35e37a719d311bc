/** What every group comes to when nothing disturbs it any more (properties 25, 26, 28, 29). */

import { type GroupId, type LogIndex, ROOT_GROUP } from "../../../src/common/base/brands.ts";
import { isJoint, isMember, membersOf } from "../../../src/directory/raft/configuration.ts";
import { replicaOf, serverOf } from "../../../src/directory/replica/host.ts";
import { type Entry, entryBytes } from "../../../src/directory/raft/types.ts";
import { parseKey } from "../../../src/directory/storage/log/keys.ts";
import { excessOf } from "../checkers/p29-kept.ts";
import { replicaIn, type SimServer } from "../servers/sim-server.ts";
import type { SimWorld } from "../world.ts";

/** For each group: its members among these that have not applied what was committed by now. */
export function laggardsOf(world: SimWorld, working: readonly SimServer[]): (() => string[])[] {
  const { rootOracle, histories } = world.properties;
  return histories.map(({ group, configuration }) => {
    const target = (group === ROOT_GROUP ? rootOracle : world.shardOracle).index;
    const members = working.filter(({ id }) => isMember(configuration, replicaOf(id)));
    return () =>
      members
        .filter((server) => (replicaIn(server, group)?.appliedIndex ?? -1) < target)
        .map(({ id }) => `server ${id} in group ${group} to ${target}`);
  });
}

/** Those whose leader moves its office, or has a joint or an uncommitted configuration. */
export function unsettledGroups(world: SimWorld): string[] {
  return world.properties.histories.flatMap(({ group, configuration }) => {
    const isUnsettled = world.servers.running.some((server) => {
      // Who stands still can't end anything; that nobody follows it is property 28.
      if (server.clock.isPaused) return false;
      const status = replicaIn(server, group)?.core.status();
      return status?.isLeaderReady === true && status.transferTarget !== undefined;
    });
    return isUnsettled || isJoint(configuration) ? [`group ${group}`] : [];
  });
}

/** Those in which a server that works follows one that stands still. */
export function ledByStalled(world: SimWorld, working: readonly SimServer[]): string[] {
  return world.properties.histories.flatMap(({ group, configuration }) => {
    const members = working.filter(({ id }) => isMember(configuration, replicaOf(id)));
    const stalled = members.flatMap((server) => {
      const leaderId = replicaIn(server, group)?.core.leaderId;
      if (leaderId === undefined) return [];
      const { id, clock, process } = world.servers.get(serverOf(leaderId));
      return process === undefined || clock.isPaused ? [`${server.id} follows ${id}`] : [];
    });
    return stalled.map((which) => `in group ${group} server ${which}`);
  });
}

/**
 * What servers keep too much of, and have at each look until now: between two looks a log may be
 * over its bounds for the moment that a checkpoint takes.
 */
export function overgrown(world: SimWorld, working: readonly SimServer[]): () => string[] {
  let waiting = world.properties.histories.flatMap(({ group, configuration }) =>
    working
      .filter(({ id }) => isMember(configuration, replicaOf(id)))
      .map((server) => ({ server, group })),
  );
  return () => {
    const found = waiting.map((one) => ({ one, excess: excessIn(world, one.server, one.group) }));
    const over = found.filter(({ excess }) => excess !== undefined);
    waiting = over.map(({ one }) => one);
    return over.map(({ one, excess }) => `server ${one.server.id}, group ${one.group}: ${excess}`);
  };
}

function excessIn(world: SimWorld, server: SimServer, group: GroupId): string | undefined {
  const replica = replicaIn(server, group);
  if (replica === undefined) return "it takes no part";
  const { core } = replica;
  const { storage, raftBounds } = world.shape;
  const files = server.files
    .list("snapshots")
    .filter(({ name }) => name.startsWith(`${group}-`) && name.endsWith(".snapshot"));
  const entries: Entry[] = [];
  for (let index = core.base.index + 1; index <= core.lastIndex; index++) {
    entries.push(core.entryAt(index as LogIndex) as Entry);
  }
  const stored = [...server.disk.image().values()].map(({ key }) => parseKey(key));
  const dead = stored.filter(
    (key) => key?.kind === "entry" && key.group === group && key.index <= core.base.index,
  );
  // A leader keeps more for those that it brings up with a snapshot.
  const heldBytes = core.role === "leader" ? raftBounds.logHeldBytesMax : 0;
  return excessOf({
    logBytes: entries.reduce((sum, entry) => sum + entryBytes(entry), 0),
    dueBytes: Math.max(storage.checkpointBytesMin, ...files.map(({ fileBytes }) => fileBytes)),
    trailingBytes: Math.max(storage.logTrailingBytes, heldBytes),
    deadEntries: dead.length,
    snapshotFiles: files.length,
    snapshotFilesMax: membersOf(core.configuration.configuration).length,
  });
}
