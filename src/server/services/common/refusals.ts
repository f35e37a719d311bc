/**
 * From what machines and replicas refuse to what clients are told: the reason, one line with cause
 * and remedy, and the values in it as metadata.
 */

import type { GroupId, Revision, ServerId } from "../../../base/brands.ts";
import type { RootRefused } from "../../../machine/root/commands.ts";
import type { Refused } from "../../../machine/shard/answers.ts";
import type { ReadPermission, SubmitFailure } from "../../../replica/requests/group-access.ts";
import type { Descriptor, Refusal } from "../../../wire/api.ts";
import { refusal } from "../../../wire/refusal.ts";
import { RESTORE_PHRASES } from "../../backup/phrases.ts";
import type { Reason } from "../../../wire/errors.ts";
import { ROOT_LIFECYCLE_PHRASES, SHARD_LIFECYCLE_PHRASES } from "../lifecycle-errors.ts";

/** What the words need to know of the group that failed. */
interface FailingGroup {
  readonly group: GroupId;
  readonly leaderServerId: ServerId | undefined;
  readonly replica: { readonly machine: { readonly revision: Revision } };
}

/** About one election: asking the same server sooner rarely helps. */
const NO_LEADER_RETRY_MS = 250;
const OVERLOAD_RETRY_MS = 100;
/** Room comes from clients that acknowledge with their next request, or with the time. */
const MEMORY_FULL_RETRY_MS = 1_000;

const NO_REPLICA = "noReplica";

/** A read that this replica may not answer. */
export function refuseUnavailable(
  group: FailingGroup,
  permission: Exclude<ReadPermission, { readonly kind: "ready" }>,
): Refusal {
  const revision = String(group.replica.machine.revision);
  const metadata = { group: String(group.group), revision };
  if (permission.kind === "otherGeneration") {
    const message = `the revision is from another generation; this group is at ${revision}`;
    return refusal("INVALID", message, { metadata, field: "read.at_least_revision" });
  }
  switch (permission.reason) {
    case "behind": {
      const message = `this server is at revision ${revision}, not the one requested; try another`;
      return refusal("TRANSIENT", message, { metadata, retryAfterMs: OVERLOAD_RETRY_MS });
    }
    case "overloaded":
      return refusal("OVERLOADED", "too many reads are waiting here; try again later", {
        metadata,
        retryAfterMs: OVERLOAD_RETRY_MS,
      });
    case "noLeader":
      return refuseNoLeader(group, metadata);
    case "noReplica": {
      const message = `this server has no replica of group ${group.group}; try another`;
      const facts = { metadata: { ...metadata, cause: NO_REPLICA } };
      return refusal("TRANSIENT", message, { ...facts, retryAfterMs: NO_LEADER_RETRY_MS });
    }
  }
}

/** Whether another server would answer what this one has refused. */
export function lacksReplica({ metadata }: Refusal): boolean {
  return metadata["cause"] === NO_REPLICA;
}

/** A request that did not get an answer from its group. */
export function refuseSubmit(
  group: FailingGroup,
  failure: { readonly outcome: "notApplied" | "unknown"; readonly reason: SubmitFailure },
): Refusal {
  const metadata = { group: String(group.group), cause: failure.reason };
  if (failure.outcome === "unknown") {
    const message = `it may have been applied (${failure.reason}); repeat the same request`;
    return refusal("UNCERTAIN", message, { metadata, retryAfterMs: NO_LEADER_RETRY_MS });
  }
  if (failure.reason === "overloaded") {
    const message = `group ${group.group} has too many pending proposals; try again later`;
    return refusal("OVERLOADED", message, { metadata, retryAfterMs: OVERLOAD_RETRY_MS });
  }
  return refuseNoLeader(group, metadata);
}

function refuseNoLeader(group: FailingGroup, metadata: Readonly<Record<string, string>>): Refusal {
  const { leaderServerId } = group;
  const cause =
    leaderServerId === undefined
      ? `group ${group.group} has no leader that this server knows of`
      : `group ${group.group}'s leader, server ${leaderServerId}, did not answer in time`;
  const message = `${cause}; nothing was changed, retry here or on another server`;
  const leader = leaderServerId === undefined ? {} : { leader_server_id: String(leaderServerId) };
  return refusal("TRANSIENT", message, {
    metadata: { ...metadata, ...leader },
    retryAfterMs: NO_LEADER_RETRY_MS,
  });
}

interface Phrase {
  readonly reason: Reason;
  readonly text: (subject: string) => string;
  readonly field?: string;
  /** What a position belongs to: the field is a list, or is no list; else the request's items. */
  readonly position?: "inField" | "unrelated";
  readonly retryAfterMs?: number;
}

const REQUEST_ID_PHRASES = {
  requestIdReused: {
    reason: "REQUEST_ID_REUSED",
    text: (id) => `client ${id} used this request id for another request; use a new id`,
    field: "request_id",
  },
  requestIdExpired: {
    reason: "EXPIRED_ID",
    text: (id) =>
      `client ${id} has acknowledged this request id, or the id is too old; whether it ran ` +
      "is unknown, read the state",
    field: "request_id",
  },
  requestMemoryFull: {
    reason: "OVERLOADED",
    text: () => "the group has reached its limit of unacknowledged responses; try again later",
    retryAfterMs: MEMORY_FULL_RETRY_MS,
  },
  seenRevisionAhead: {
    reason: "INVALID",
    text: (id) => `client ${id} names a revision that does not exist yet; read one first`,
    field: "request_id.seen_revision",
  },
} as const satisfies Record<string, Phrase>;

const SHARD_PHRASES: Readonly<Record<Refused["reason"], Phrase>> = {
  ...REQUEST_ID_PHRASES,
  keyspaceNotFound: { reason: "NOT_FOUND", text: (id) => `the shard has no keyspace ${id}` },
  rangeNotFound: {
    reason: "NOT_FOUND",
    text: (id) => `there is no range ${id}; it may have been merged, list the ranges again`,
    field: "range_id",
  },
  invalidSplitKeys: {
    reason: "INVALID",
    text: () => "split keys must ascend, without repeats and without the empty key",
    field: "split_keys",
    position: "inField",
  },
  alreadyGranted: {
    reason: "ALREADY_GRANTED",
    text: () =>
      "ranges of this keyspace have been granted before, so its map can no longer be replaced",
  },
  noSession: {
    reason: "NO_SESSION",
    text: (id) => `storage node ${id} has no open session; start it, or open one`,
  },
  sessionLive: {
    reason: "SESSION_LIVE",
    text: (id) =>
      `an earlier process of storage node ${id} still holds leases; wait for them to expire`,
  },
  staleIncarnation: {
    reason: "STALE_INCARNATION",
    text: (id) =>
      `a newer process of storage node ${id} has registered; stop the older one, and grant to ` +
      `the newer when its session is open`,
  },
  staleEpoch: {
    reason: "STALE_EPOCH",
    text: (id) => `range ${id} has been granted again since it was read; read it again`,
    field: "expected_epoch",
  },
  epochAhead: {
    reason: "INVALID",
    text: (id) => `range ${id} has never had the epoch that the request expects`,
    field: "expected_epoch",
  },
  staleDescriptor: {
    reason: "STALE_EPOCH",
    text: (id) => `range ${id} has changed since it was read; read it again`,
    field: "expected_descriptor_revision",
  },
  leaseHeld: {
    reason: "LEASE_HELD",
    text: (id) => `range ${id} is owned; without only_unowned a successor would be recorded`,
  },
  successorRecorded: {
    reason: "SUCCESSOR_RECORDED",
    text: (id) => `range ${id} has a successor recorded; withdraw that one first`,
  },
  noSuccessor: {
    reason: "NOT_FOUND",
    text: (id) => `range ${id} has no successor recorded`,
  },
  repeatedRange: {
    reason: "INVALID",
    text: (id) => `range ${id} occurs twice in the request`,
    field: "range_id",
  },
  importIncomplete: {
    reason: "IMPORT_INCOMPLETE",
    text: (id) => `import ${id} is not staged as the commit says; stage it again`,
  },
  importOutOfOrder: {
    reason: "IMPORT_INCOMPLETE",
    text: (id) => `parts of import ${id} must be staged in order; continue after the last one`,
    field: "part",
    position: "unrelated",
  },
  importInvalid: {
    reason: "INVALID",
    text: (id) =>
      `import ${id}: rows must ascend from the empty key, within the bounds of staged imports`,
    field: "rows",
    position: "inField",
  },
  notOwner: { reason: "NOT_OWNER", text: (id) => `range ${id} is owned by another node` },
  untrusted: {
    reason: "UNTRUSTED",
    text: (id) =>
      `the node gave range ${id} up, because it lacks the data; grant it to a node that has ` +
      "the data, or re-onboard this one",
  },
  sessionClosed: { reason: "SESSION_CLOSED", text: closedText },
  splitKeyAtBound: {
    reason: "INVALID",
    text: (id) => `range ${id} already begins at the split key; there is nothing to split`,
    field: "split_key",
  },
  splitKeyOutside: {
    reason: "INVALID",
    text: (id) => `the split key is not in range ${id}; split the range that holds it`,
    field: "split_key",
  },
  notNeighbours: {
    reason: "INVALID",
    text: (id) => `the other range does not begin where range ${id} ends; name two adjacent ranges`,
    field: "right.range_id",
  },
  ownersDiffer: {
    reason: "BOUNDS_STAY",
    text: (id) => `range ${id} and the one after it have different owners; move one of them first`,
  },
  notAccepted: {
    reason: "BOUNDS_STAY",
    text: (id) => `range ${id} is being taken over by its owner; try again in a moment`,
  },
  ...SHARD_LIFECYCLE_PHRASES,
  ...RESTORE_PHRASES,
};

/** Also of a renewal. */
export function closedText(nodeId: string): string {
  return (
    `storage node ${nodeId} has two processes of one incarnation (a copied machine); its ` +
    "leases will expire: stop the copy, restart the node"
  );
}

/**
 * A shard's refusal. `revision` is that of the entry that decided it; `describe` gives the
 * descriptor of a range that it is about.
 */
export function refuseByShard(
  refused: Refused,
  revision: Revision,
  describe: (range: NonNullable<Refused["range"]>) => Descriptor,
): Refusal {
  const phrase = SHARD_PHRASES[refused.reason];
  const { subject, item, range, waitMs } = refused;
  // These two end with their remedy, and a live session has no end to wait for.
  const isBare = refused.reason === "nodeAlive" || refused.reason === "dataWaits";
  const epoch = range === undefined || isBare ? "" : ` (epoch ${range.epoch})`;
  const wait = waitMs === undefined || isBare ? "" : ` (at most ${waitMs} ms)`;
  return refusal(phrase.reason, `${phrase.text(subject)}${epoch}${wait}`, {
    metadata: {
      subject,
      revision: String(revision),
      ...(phrase.reason === "BOUNDS_STAY" ? { cause: refused.reason } : {}),
      ...(item === undefined ? {} : { item: String(item) }),
      ...(range === undefined ? {} : { epoch: String(range.epoch) }),
      ...(waitMs === undefined ? {} : { wait_ms: String(waitMs) }),
    },
    field: fieldOf(phrase, item),
    descriptors: range === undefined ? [] : [describe(range)],
    retryAfterMs: phrase.reason === "SESSION_LIVE" ? retryAfter(waitMs) : phrase.retryAfterMs,
  });
}

/** Waits as long as the leases may last, but looks again now and then: they may end sooner. */
function retryAfter(waitMs: number | undefined): number {
  return Math.min(Math.max(waitMs ?? 0, 100), 1_000);
}

function fieldOf({ field, position }: Phrase, item: number | undefined): string | undefined {
  if (field === undefined || item === undefined || position === "unrelated") return field;
  return position === "inField" ? `${field}[${item}]` : `items[${item}].${field}`;
}

const ROOT_PHRASES: Readonly<Record<RootRefused["reason"], Phrase>> = {
  ...REQUEST_ID_PHRASES,
  clusterNotInitialised: {
    reason: "TRANSIENT",
    text: () => "the cluster is being initialised; try again",
    retryAfterMs: NO_LEADER_RETRY_MS,
  },
  keyspaceExists: {
    reason: "ALREADY_EXISTS",
    text: (name) => `keyspace "${name}" exists; choose another name`,
    field: "name",
  },
  keyspaceNotFound: { reason: "NOT_FOUND", text: (id) => `there is no keyspace ${id}` },
  tooManyKeyspaces: {
    reason: "INVALID",
    text: () => "the cluster has reached its limit of keyspaces; use an existing one",
    field: "name",
  },
  groupNotFound: { reason: "WRONG_GROUP", text: (group) => `there is no metadata shard ${group}` },
  serverNotFound: {
    reason: "NOT_FOUND",
    text: (id) =>
      `there never was a server ${id} in this cluster; add a new server with its store's uuid`,
    field: "server_id",
  },
  serverIdTaken: {
    reason: "ALREADY_EXISTS",
    text: (id) =>
      `server ${id} is known with another data directory; give the new server a higher id ` +
      "than any other",
    field: "server_id",
  },
  serverIdNotNew: {
    reason: "INVALID",
    text: (id) =>
      `server id ${id} is not higher than every id used so far; start the server with a ` +
      "higher id and an empty data directory",
    field: "server_id",
  },
  serverRemoved: {
    reason: "INVALID",
    text: (id) =>
      `server ${id} was permanently removed; give the machine a new id and an empty data ` +
      "directory",
    field: "server_id",
  },
  serverStays: {
    reason: "TRANSIENT",
    text: (id) => `server ${id} must be marked as leaving before it is removed; try again`,
  },
  lastServer: {
    reason: "INVALID",
    text: (id) => `server ${id} is the last one in the cluster; add another before removing it`,
    field: "server_id",
  },
  nodeIdTaken: {
    reason: "NODE_ID_TAKEN",
    text: (id) =>
      `storage node id ${id} is bound to another data directory; use that one or another id, ` +
      `or free the id with \`cadastre node remove ${id}\``,
    field: "node_id",
  },
  ...ROOT_LIFECYCLE_PHRASES,
};

/** As {@link refuseByShard}. */
export function refuseByRoot({ reason, subject }: RootRefused, revision: Revision): Refusal {
  const { reason: told, text, field, retryAfterMs } = ROOT_PHRASES[reason];
  const metadata = { subject, revision: String(revision) };
  return refusal(told, text(subject), { metadata, field, retryAfterMs });
}
