/**
 * Who takes part in a group: a value, and the changes from one to the next.
 *
 * Sources: Raft §6 (joint consensus), Ongaro §4. What voters there are changes in two steps: the
 * joint configuration needs a majority of the old voters and one of the new for everything, and is
 * left by an entry of its own. Learners are sent the log and count for nothing; whoever becomes a
 * voter was a learner before. Ids only rise: one that was a member and is none any more never is
 * one again. When and by whom a change is made is decided in membership.ts.
 */

import { assert } from "../../common/base/assert.ts";
import { MEMBERS_MAX, type ReplicaId } from "../../common/base/brands.ts";
import type { Bytes } from "../../common/base/bytes.ts";
import {
  brandedUint,
  type Codec,
  decode,
  encode,
  list,
  struct,
  uint,
} from "../../common/base/codec.ts";
import { failed, ok, type Result } from "../../common/base/result.ts";

/** All lists are ascending and without repeats. */
export interface Configuration {
  /** Empty only where no configuration was learnt yet: such a replica waits to be told. */
  readonly voters: readonly ReplicaId[];
  /** Joint: the voters of the configuration that is being left; some may be in `voters`, too. */
  readonly outgoing: readonly ReplicaId[];
  /** In neither of the other lists. */
  readonly learners: readonly ReplicaId[];
  /** The largest id that was ever a member. Never decreases. */
  readonly lastReplicaId: ReplicaId;
  /** Configurations before this one, from 0: what a change is asked for is named by it. */
  readonly changeCount: number;
}

/** What is asked of a configuration that is not joint. At least one list has something in it. */
export interface MembershipChange {
  /** New learners: ids above all that ever were. */
  readonly add: readonly ReplicaId[];
  /** Learners that become voters. */
  readonly promote: readonly ReplicaId[];
  /** Voters or learners that are members no more. */
  readonly remove: readonly ReplicaId[];
}

/** Of a replica that has been created for a group and knows nothing of it yet. */
export const NO_CONFIGURATION: Configuration = {
  voters: [],
  outgoing: [],
  learners: [],
  lastReplicaId: 0 as ReplicaId,
  changeCount: 0,
};

/** What a group is born with. */
export function configurationOf(voters: readonly ReplicaId[]): Configuration {
  const configuration = { ...NO_CONFIGURATION, voters, lastReplicaId: voters.at(-1) ?? NONE };
  const flaw = flawOf(configuration);
  assert(flaw === undefined, `a configuration is well-formed: ${flaw}`);
  return configuration;
}

/** Stored in place of a deleted replica's configuration, so that its id is never used again. */
export function tombstoneOf(replica: ReplicaId): Configuration {
  return { ...NO_CONFIGURATION, lastReplicaId: replica };
}

export function isTombstone({ lastReplicaId, voters }: Configuration): boolean {
  return voters.length === 0 && lastReplicaId > 0;
}

const NONE = 0 as ReplicaId;

export function isJoint({ outgoing }: Configuration): boolean {
  return outgoing.length > 0;
}

/** Whoever's vote counts, ascending: in a joint configuration both halves. */
export function votersOf({ voters, outgoing }: Configuration): readonly ReplicaId[] {
  return outgoing.length === 0 ? voters : union(voters, outgoing);
}

/** Whoever is sent the log, ascending. */
export function membersOf(configuration: Configuration): readonly ReplicaId[] {
  const voters = votersOf(configuration);
  return configuration.learners.length === 0 ? voters : union(voters, configuration.learners);
}

export function isVoter({ voters, outgoing }: Configuration, replica: ReplicaId): boolean {
  return voters.includes(replica) || outgoing.includes(replica);
}

export function isMember(configuration: Configuration, replica: ReplicaId): boolean {
  return isVoter(configuration, replica) || configuration.learners.includes(replica);
}

/** It was a member once and is none any more: for good, if the configuration is committed. */
export function isPast(configuration: Configuration, replica: ReplicaId): boolean {
  return replica <= configuration.lastReplicaId && !isMember(configuration, replica);
}

/** What a change makes of a configuration, or why it cannot be made; one line. */
export function changed(
  from: Configuration,
  change: MembershipChange,
): Result<Configuration, string> {
  const { add, promote, remove } = change;
  assert(!isJoint(from), "a joint configuration is left before the next change");
  const named = [...add, ...promote, ...remove];
  if (named.length === 0) return failed("nothing is to be changed");
  if (new Set(named).size < named.length) return failed("a replica is named twice");
  const stale = add.find((replica) => replica <= from.lastReplicaId);
  if (stale !== undefined) {
    return failed(`id ${stale} is not new: ids up to ${from.lastReplicaId} were given out`);
  }
  const noLearner = promote.find((replica) => !from.learners.includes(replica));
  if (noLearner !== undefined) return failed(`${noLearner} is no learner`);
  const noMember = remove.find((replica) => !isMember(from, replica));
  if (noMember !== undefined) return failed(`${noMember} is no member`);
  const voters = union(without(from.voters, remove), promote);
  if (voters.length === 0) return failed("no voter would be left");
  const areVotersKept = promote.length === 0 && voters.length === from.voters.length;
  const configuration: Configuration = {
    voters,
    outgoing: areVotersKept ? [] : from.voters,
    learners: union(without(without(from.learners, remove), promote), add),
    lastReplicaId: Math.max(from.lastReplicaId, ...add) as ReplicaId,
    changeCount: from.changeCount + 1,
  };
  const flaw = flawOf(configuration);
  return flaw === undefined ? ok(configuration) : failed(flaw);
}

/** What a joint configuration is left for. */
export function left(joint: Configuration): Configuration {
  assert(isJoint(joint), "only a joint configuration is left");
  return { ...joint, outgoing: [], changeCount: joint.changeCount + 1 };
}

/** Whether an entry of `to` may follow `from` in a log: by a change of one kind, or by leaving. */
export function isStep(from: Configuration, to: Configuration): boolean {
  if (to.changeCount !== from.changeCount + 1) return false;
  if (to.lastReplicaId < from.lastReplicaId) return false;
  if (isJoint(from)) return areEqual(to, left(from));
  const areVotersKept = sameIds(from.voters, to.voters);
  const isOutgoingRight = areVotersKept ? !isJoint(to) : sameIds(to.outgoing, from.voters);
  const isNew = (replica: ReplicaId): boolean => replica > from.lastReplicaId;
  return (
    isOutgoingRight &&
    to.voters.every((voter) => isMember(from, voter)) &&
    to.learners.every((learner) => from.learners.includes(learner) || isNew(learner))
  );
}

export function areEqual(one: Configuration, other: Configuration): boolean {
  return (
    sameIds(one.voters, other.voters) &&
    sameIds(one.outgoing, other.outgoing) &&
    sameIds(one.learners, other.learners) &&
    one.lastReplicaId === other.lastReplicaId &&
    one.changeCount === other.changeCount
  );
}

// ---- The form in which entries and snapshots carry it. Fields never change.

const ids = list(brandedUint<ReplicaId>());

export const configurationCodec: Codec<Configuration> = struct<Configuration>({
  voters: ids,
  outgoing: ids,
  learners: ids,
  lastReplicaId: brandedUint<ReplicaId>(),
  changeCount: uint,
});

/** The payload of an entry of kind "configuration". */
export function configurationToBytes(configuration: Configuration): Bytes {
  return encode(configurationCodec, configuration);
}

/** Total on any bytes: a well-formed configuration, or what is wrong with them. */
export function bytesToConfiguration(bytes: Bytes): Result<Configuration, string> {
  const decoded = decode(configurationCodec, bytes);
  if (!decoded.ok) return decoded;
  const flaw = flawOf(decoded.value);
  return flaw === undefined ? decoded : failed(flaw);
}

function flawOf(configuration: Configuration): string | undefined {
  const { voters, outgoing, learners, lastReplicaId } = configuration;
  const lists = [voters, outgoing, learners];
  if (!lists.every(areAscending)) return "ids are not ascending";
  const members = membersOf(configuration);
  if (members.length > MEMBERS_MAX) return `more than ${MEMBERS_MAX} members`;
  if (learners.some((learner) => isVoter(configuration, learner))) return "a learner is a voter";
  if ((members.at(-1) ?? NONE) > lastReplicaId) return "a member is above the last id given out";
  return voters.length === 0 && members.length > 0 ? "no voters" : undefined;
}

function areAscending(replicas: readonly ReplicaId[]): boolean {
  return replicas.every((replica, at) => replica > (replicas[at - 1] ?? 0));
}

function sameIds(one: readonly ReplicaId[], other: readonly ReplicaId[]): boolean {
  return one.length === other.length && one.every((replica, at) => replica === other[at]);
}

function union(one: readonly ReplicaId[], other: readonly ReplicaId[]): readonly ReplicaId[] {
  return [...new Set([...one, ...other])].toSorted((a, b) => a - b);
}

function without(replicas: readonly ReplicaId[], gone: readonly ReplicaId[]): readonly ReplicaId[] {
  return replicas.filter((replica) => !gone.includes(replica));
}
