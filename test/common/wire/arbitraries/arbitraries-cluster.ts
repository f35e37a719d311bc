/** Arbitrary states of a group, as a server tells them. */

import * as fc from "fast-check";
import type { GroupId, Revision, ServerId, Term } from "../../../../src/common/base/brands.ts";
import type * as api from "../../../../src/common/wire/api.ts";

const anyServer = fc.integer({
  min: 1,
  max: 1_000,
}) as fc.Arbitrary<number> as fc.Arbitrary<ServerId>;

export function groupStatus({
  group,
  revision,
  membership,
}: {
  readonly group: fc.Arbitrary<GroupId>;
  readonly revision: fc.Arbitrary<Revision>;
  readonly membership: fc.Arbitrary<api.Membership>;
}): fc.Arbitrary<api.GroupStatus> {
  return fc.record({
    group,
    role: fc.constantFrom<api.GroupStatus["role"]>(
      "leader",
      "follower",
      "candidate",
      "preCandidate",
    ),
    term: fc.maxSafeNat() as fc.Arbitrary<number> as fc.Arbitrary<Term>,
    leaderServerId: fc.option(anyServer, { nil: undefined }),
    commitIndex: fc.maxSafeNat(),
    appliedIndex: fc.maxSafeNat(),
    lastIndex: fc.maxSafeNat(),
    revision,
    logEntries: fc.maxSafeNat(),
    logBytes: fc.maxSafeNat(),
    snapshotIndex: fc.maxSafeNat(),
    replicas: fc.array(
      fc.record({
        serverId: anyServer,
        replicaId: fc.nat().map((n) => n + 1),
        matchIndex: fc.maxSafeNat(),
      }),
    ),
    membership,
    removed: fc.boolean(),
    membershipIndex: fc.maxSafeNat(),
    grants: fc.option(fc.record({ count: fc.maxSafeNat(), sinceRevision: fc.maxSafeNat() }), {
      nil: undefined,
    }),
  });
}

export function watchStatus({
  peer,
  keyspace,
  span,
}: {
  readonly peer: fc.Arbitrary<string>;
  readonly keyspace: fc.Arbitrary<string | undefined>;
  readonly span: fc.Arbitrary<api.WatchStatus["span"]>;
}): fc.Arbitrary<api.WatchStatus> {
  return fc.record({
    peer,
    keyspace,
    span,
    nodeId: keyspace,
    everyRevision: fc.boolean(),
    openMs: fc.maxSafeNat(),
    revisionsBehind: fc.maxSafeNat(),
    frames: fc.maxSafeNat(),
  });
}

/** The fields of a status that describe the answering server's own condition. */
export function ownStatus(name: fc.Arbitrary<string>, text: fc.Arbitrary<string>) {
  const plainConnections = fc.array(fc.record({ port: name, open: fc.nat(), total: fc.nat() }));
  return {
    abstention: fc.option(fc.record({ reason: name, details: text }), { nil: undefined }),
    tls: fc.record({ mode: name, plainConnections, certificateProblem: text }),
    exposure: fc.constantFrom("loopback", "open"),
    disk: fc.record({ freeBytes: fc.nat(), reserveBytes: fc.nat() }),
  };
}
