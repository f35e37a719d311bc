/**
 * From what machines and replicas refuse to what clients are told: the reason, one line with cause
 * and remedy, and the values in it as metadata.
 */

import type { GroupId, Revision, ServerId } from "../../../common/base/brands.ts";
import type { RootRefused } from "../../machine/root/commands.ts";
import type { Refused } from "../../machine/shard/answers.ts";
import type { ReadPermission, SubmitFailure } from "../../replica/requests/group-access.ts";
import type { Descriptor, Refusal } from "../../../common/wire/api.ts";
import { refusal } from "../../../common/wire/refusal.ts";
import type { Reason } from "../../../common/wire/errors.ts";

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

/** The caller has seen a later generation, so this server must not judge its session. */
export function refuseSuperseded(): Refusal {
  const message = "this server is from before a restore or recovery; try another";
  return refusal("TRANSIENT", message, { metadata: { cause: "superseded" } });
}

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
      const message = `this server is behind, at revision ${revision}; try another`;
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
      const facts = { metadata: { ...metadata, cause: permission.reason } };
      return refusal("TRANSIENT", message, { ...facts, retryAfterMs: NO_LEADER_RETRY_MS });
    }
  }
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

/** The error for one of a machine's reasons. */
export interface Phrase {
  readonly reason: Reason;
  readonly text: (subject: string) => string;
  readonly field?: string;
  /** What a position belongs to: the field is a list, or is no list; else the request's items. */
  readonly position?: "inField" | "unrelated";
  readonly retryAfterMs?: number;
}

export type Phrases<Name extends string> = Readonly<Record<Name, Phrase>>;

/** The phrases of all features, by group. */
export interface ErrorTexts {
  readonly shard: Phrases<Refused["reason"]>;
  readonly root: Phrases<RootRefused["reason"]>;
}

export const REQUEST_ID_ERRORS: Phrases<
  "requestIdReused" | "requestIdExpired" | "requestMemoryFull" | "seenRevisionAhead"
> = {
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
};

/**
 * A shard's refusal. `revision` is that of the entry that decided it; `describe` gives the
 * descriptor of a range that it is about.
 */
export function refuseByShard(
  errors: ErrorTexts,
  refused: Refused,
  revision: Revision,
  describe: (range: NonNullable<Refused["range"]>) => Descriptor,
): Refusal {
  const phrase = errors.shard[refused.reason];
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

/** As {@link refuseByShard}. */
export function refuseByRoot(
  errors: ErrorTexts,
  { reason, subject }: RootRefused,
  revision: Revision,
): Refusal {
  const { reason: told, text, field, retryAfterMs } = errors.root[reason];
  const metadata = { subject, revision: String(revision) };
  return refusal(told, text(subject), { metadata, field, retryAfterMs });
}
