// Random values of every request and answer of the public API, one pair per method, in the form
// that they have inside: defaults filled in, open ends undefined.
import * as fc from "fast-check";
import {
  type Epoch,
  GENERATION_LIMIT,
  type GroupId,
  type Incarnation,
  type Revision,
  type ServerId,
  type Term,
} from "../../../../src/common/base/brands.ts";
import { compareBytes, EMPTY_BYTES } from "../../../../src/common/base/bytes.ts";
import { isValidSpan, type Span } from "../../../../src/common/base/span.ts";
import { backupSamples, lineageSamples, reportSamples } from "./arbitraries-backup.ts";
import { anyWish, boundsPairs } from "./arbitraries-bounds.ts";
import { groupStatus, ownStatus, watchStatus } from "./arbitraries-cluster.ts";
import { grantSamples } from "./arbitraries-grants.ts";
import { loadSamples } from "./arbitraries-load.ts";
import { problemSamples } from "./arbitraries-problems.ts";
import { balancerSamples, deletionSamples, nodeSamples } from "./arbitraries-placement.ts";
import { historySamples } from "./arbitraries-history.ts";
import { shardSamples } from "./arbitraries-shards.ts";
import { watchPair } from "./arbitraries-watch.ts";
import { HASH_FUNCTIONS } from "../../../../src/directory/machine/root/types.ts";
import type * as api from "../../../../src/common/wire/api.ts";
import type { ApiServices, ServerStream, Unary } from "../../../../src/common/wire/api-services.ts";
import { LEASE_MS_MAX, LEASE_MS_MIN, RENEW_MS_MIN } from "../../../../src/common/wire/limits.ts";
import { checkSamples, copySamples, operatorSamples } from "./arbitraries-moves.ts";
import { importPart } from "./arbitraries-imports.ts";
import type { Pair } from "./words.ts";

export type Samples = {
  readonly [S in keyof ApiServices]: {
    readonly [M in keyof ApiServices[S]]: SamplesOf<ApiServices[S][M]>;
  };
};

type SamplesOf<Method> =
  Method extends Unary<infer Request, infer Answer>
    ? Pair<Request, Answer>
    : Method extends ServerStream<infer Request, infer Frame>
      ? Pair<Request, Frame>
      : never;

/** Both ends of the range are where mistakes are. */
function whole<T extends number>(min = 0, max = Number.MAX_SAFE_INTEGER): fc.Arbitrary<T> {
  return fc.oneof(
    fc.integer({ min, max }),
    fc.constantFrom(min, max),
  ) as unknown as fc.Arbitrary<T>;
}

const orNone = <T>(one: fc.Arbitrary<T>) => fc.option(one, { nil: undefined });
const uint32 = <T extends number>(min = 0): fc.Arbitrary<T> => whole<T>(min, 2 ** 32 - 2);
const group = uint32<GroupId>();
const flag = fc.constantFrom(true, undefined);
const revision = whole<Revision>();
const epoch = whole<Epoch>();
const name = fc.stringMatching(/^[A-Za-z0-9_.-]{1,64}$/);
const nameOrNone = orNone(name);
const key = fc.oneof(
  { weight: 20, arbitrary: fc.uint8Array({ maxLength: 24 }) },
  { weight: 2, arbitrary: fc.constant(EMPTY_BYTES) },
  { weight: 1, arbitrary: fc.constant(new Uint8Array(4_096).fill(255)) },
);
const keyAboveNone = key.filter((one) => one.length > 0);
const endKey = orNone(keyAboveNone);
const span: fc.Arbitrary<Span> = fc.record({ startKey: key, endKey }).filter(isValidSpan);
const list = <T>(item: fc.Arbitrary<T>, minLength = 0): fc.Arbitrary<T[]> =>
  fc.array(item, { minLength, maxLength: 4 });
const text = fc.string({ maxLength: 30 });
const both = <A extends object, B extends object>(
  one: fc.Arbitrary<A>,
  other: fc.Arbitrary<B>,
): fc.Arbitrary<A & B> => fc.tuple(one, other).map(([a, b]) => ({ ...a, ...b }));

const header: fc.Arbitrary<api.Header> = fc.record({
  clusterId: name,
  group,
  generation: whole<number>(0, GENERATION_LIMIT - 1),
  revision,
  serverId: uint32<ServerId>(),
  leaderServerId: orNone(uint32<ServerId>(1)),
  patienceMs: orNone(uint32(1)),
  founderMark: orNone(uint32(1)),
  serversDigest: orNone(uint32(1)),
  term: whole<Term>(),
});

const requestId: fc.Arbitrary<api.RequestId> = fc
  .record({ clientId: name, sequence: whole<number>(1), seenRevision: revision })
  .chain((id) =>
    whole<number>(0, id.sequence).map((acknowledgedBelow) => ({ ...id, acknowledgedBelow })),
  );

const owner = fc.record({ nodeId: name, incarnation: whole<Incarnation>(1) });
const ownerOrNone = orNone(owner);

export const descriptor: fc.Arbitrary<api.Descriptor> = fc.record({
  rangeId: name,
  keyspace: name,
  span,
  epoch,
  owner: ownerOrNone,
  replicas: list(fc.record({ nodeId: name, inSync: fc.boolean() })),
  descriptorRevision: revision,
  group,
});

const address = fc.stringMatching(/^[\x21-\x7e]{1,256}$/);
const addresses = list(address);
const intendedReplicas = fc.option(fc.uniqueArray(name, { minLength: 1, maxLength: 7 }), {
  nil: undefined,
});
const route: fc.Arbitrary<api.Route> = fc.record({
  descriptor,
  addresses,
  intendedNodeId: nameOrNone,
  intendedReplicas,
});

const range: fc.Arbitrary<api.RangeRecord> = fc.record({
  descriptor,
  successor: ownerOrNone,
  intendedNodeId: nameOrNone,
  intendedReplicas,
  acceptedEpoch: epoch,
  handOverRevision: revision,
  overlapMs: whole<number>(),
  mustHoldEpoch: epoch,
  untrustedNodeId: nameOrNone,
  wish: anyWish,
});

const read: fc.Arbitrary<api.ReadOptions> = fc.oneof(
  fc.constant({ kind: "linearizable" } as const),
  fc.record({ kind: fc.constant("atLeast" as const), revision }),
  fc.constant({ kind: "local" } as const),
  fc.record({ kind: fc.constant("local" as const), maxStalenessMs: uint32(1) }),
);

const staleness: fc.Arbitrary<api.Staleness | undefined> = fc.option(
  fc.record({
    revisions: whole<number>(),
    confirmedMsAgo: orNone(uint32<number>()),
  }),
  { nil: undefined },
);

const page = { pageSize: whole<number>(1, 10_000), pageToken: text };
const labels = fc
  .uniqueArray(fc.tuple(fc.stringMatching(/^[a-z][A-Za-z0-9_.-]{0,20}$/), text), {
    maxLength: 4,
    selector: ([label]) => label,
  })
  .map((pairs) => Object.fromEntries(pairs));

const durations = list(
  fc.record({
    keyspace: name,
    durationMs: uint32<number>(1),
    renewIntervalMs: uint32<number>(1),
    servesOn: fc.boolean(),
  }),
);
const acceptItem = fc.record({
  rangeId: name,
  epoch: whole<Epoch>(1),
  descriptorRevision: orNone(whole<Revision>(1)),
});
const outcomes = fc.record({
  header,
  outcomes: list(
    fc.record({
      rangeId: name,
      refused: fc.constantFrom(
        undefined,
        "STALE_EPOCH",
        "NOT_OWNER",
        "NOT_FOUND",
        "SESSION_CLOSED",
        "NO_SUCCESSOR",
      ),
      currentEpoch: epoch,
    }),
  ),
});

const renewalPair = fc.record({ sequence: whole<number>(1), nonce: whole<number>() });

const ascendingKeys = fc
  .uniqueArray(key, { maxLength: 6, comparator: (a, b) => compareBytes(a, b) === 0 })
  .map((keys) => keys.toSorted(compareBytes));

const leaseTerms = whole<number>(LEASE_MS_MIN, LEASE_MS_MAX).chain((leaseDurationMs) =>
  whole<number>(RENEW_MS_MIN, Math.floor(leaseDurationMs / 3)).map((renewIntervalMs) => ({
    leaseDurationMs,
    renewIntervalMs,
  })),
);

const keyspaceChoice = fc
  .tuple(
    fc.record({
      hashFunction: fc.constantFrom(undefined, ...HASH_FUNCTIONS),
      leaseMode: fc.constantFrom<api.LeaseMode>("exclusive", "affinity"),
      dataKind: fc.constantFrom<api.DataKind>("none", "shared", "local"),
    }),
    leaseTerms,
  )
  .map(([choice, terms]) => ({
    ...choice,
    ...terms,
    kind: choice.hashFunction === undefined ? ("range" as const) : ("hash" as const),
  }));

const keyspaceRecord: fc.Arbitrary<api.KeyspaceRecord> = both(
  keyspaceChoice,
  fc.record({
    name,
    keyspaceId: whole<number>(),
    state: fc.constantFrom<api.KeyspaceRecord["state"]>("creating", "ready"),
    group,
    createdRevision: revision,
    rangeCount: whole<number>(),
    unownedCount: whole<number>(),
    uncounted: flag,
  }),
);

const stageImportRequest = importPart(
  fc.record({ keyspace: name, importId: name, part: uint32<number>(), keys: ascendingKeys }),
  fc.record({ intendedNodeId: nameOrNone, intendedReplicas }),
);

const serverIds = fc.array(uint32<ServerId>(1), { maxLength: 5 });

const membership = fc.record({
  voterServerIds: serverIds,
  outgoingServerIds: serverIds,
  learnerServerIds: serverIds,
  changeCount: whole<number>(),
});

const words = { requestId, group, owner, header, range, name, span };

const bucket: fc.Arbitrary<api.RangeBucket> = fc.record({
  span,
  rangeCount: whole<number>(),
  sampledCount: fc.nat(16),
  unownedCount: fc.nat(16),
  owners: list(fc.record({ nodeId: name, rangeCount: fc.nat(16) })),
  firstRangeId: name,
});

export const SAMPLES: Samples = {
  directory: {
    lookup: {
      request: fc.record({ keyspace: name, key, read, hashKey: flag, isPosition: fc.boolean() }),
      answer: fc.record({ header, route, staleness, position: fc.option(key, { nil: undefined }) }),
    },
    lookupBatch: {
      request: fc.record({
        keyspace: name,
        keys: list(key, 1),
        read,
        hashKeys: flag,
        isPosition: fc.boolean(),
      }),
      answer: fc.record({ header, routes: list(route, 1), staleness }).chain((answer) =>
        fc.record({
          header: fc.constant(answer.header),
          routes: fc.constant(answer.routes),
          routeOfKey: list(fc.nat({ max: answer.routes.length - 1 })),
          staleness: fc.constant(answer.staleness),
          positions: fc.option(list(key, 1), { nil: undefined }),
        }),
      ),
    },
    getRange: {
      request: fc.record({ rangeId: name, read }),
      answer: fc.record({ header, range, leaseRemainingMs: whole<number>(), addresses, staleness }),
    },
    listRanges: {
      request: fc.record({
        keyspace: name,
        span,
        nodeId: nameOrNone,
        unownedOnly: fc.boolean(),
        ...page,
        read,
      }),
      answer: fc.record({ header, ranges: list(range), nextPageToken: text, staleness }),
    },
    ...historySamples(header, name, span, owner),
    ...problemSamples(words),
    summarizeRanges: {
      request: fc.record({ keyspace: name, span, buckets: fc.integer({ min: 1, max: 128 }), read }),
      answer: fc.record({ header, buckets: list(bucket), staleness }),
    },
    listNodes: {
      request: fc.record({ ...page, allowPartial: flag }),
      answer: fc.record({
        header,
        nodes: list(
          fc.record({
            nodeId: name,
            incarnation: whole<Incarnation>(1),
            addresses,
            zone: fc.oneof(name, fc.constant("")),
            labels,
            capacity: whole<number>(),
            sessionOpen: fc.boolean(),
            rangesOwned: whole<number>(),
            sessionRemainingMs: whole<number>(),
            rangesUntrusted: whole<number>(),
          }),
        ),
        nextPageToken: text,
      }),
    },
    watch: watchPair({
      nameOrNone,
      span,
      header,
      range,
      owner,
      addresses,
      revision: whole<Revision>(1),
    }),
  },
  ownership: {
    ...loadSamples(words),
    ...nodeSamples(words),
    checkLineage: lineageSamples(words).checkLineage,
    reportEpochs: reportSamples(words, owner, span),
    register: {
      request: fc.record({
        requestId,
        nodeId: name,
        dataUuid: fc.stringMatching(/^[0-9a-f]{32}$/),
        addresses: list(address, 1),
        zone: fc.oneof(name, fc.constant("")),
        labels,
        capacity: whole<number>(),
        member: orNone(name),
        machine: orNone(name),
        keyRules: orNone(list(name, 1)),
        keepsState: orNone(fc.constant(true)),
        exclusiveAddress: fc.constantFrom(true, undefined),
        start: fc.option(
          fc.record({
            bootId: fc.stringMatching(/^[0-9a-f]{32}$/),
            lockFile: fc.stringMatching(/^\d{1,20}:\d{1,20}$/),
            startCount: whole<number>(1),
            lockSurvivesClose: fc.constantFrom(true, undefined),
          }),
          { nil: undefined },
        ),
      }),
      answer: fc.record({
        header,
        incarnation: whole<Incarnation>(1),
        shardGroups: list(uint32<GroupId>(1)),
        replayed: fc.boolean(),
        predecessor: orNone(whole<Incarnation>(1)),
        proven: fc.boolean(),
      }),
    },
    openSession: {
      request: fc.record({
        owner,
        group,
        canReportEpochs: flag,
        hasReportedEpochs: flag,
        lineage: lineageSamples(words).lineage,
        seen: lineageSamples(words).seen,
        generations: lineageSamples(words).generations,
      }),
      answer: fc.record({
        header,
        alreadyOpen: fc.boolean(),
        durations,
        reportEpochsFirst: flag,
        generationId: lineageSamples(words).generationId,
        lineage: lineageSamples(words).lineage,
      }),
    },
    closeSession: { request: fc.record({ owner, group }), answer: fc.record({ header }) },
    claimKeyRules: {
      request: fc.record({ owner, keyspace: name, rules: list(name) }),
      answer: fc.record({ header }),
    },
    setAddresses: {
      request: fc.record({ owner, sequence: whole<number>(1), addresses: list(address, 1) }),
      answer: fc.record({ header }),
    },
    accept: { request: fc.record({ owner, group, ranges: list(acceptItem, 1) }), answer: outcomes },
    renew: {
      request: fc.record({
        owner,
        group,
        asOf: revision,
        except: list(fc.record({ keyspace: name, span })),
        pair: renewalPair,
        known: list(renewalPair),
        mayWaitMs: orNone(fc.integer({ min: 1, max: 1_000 })),
      }),
      answer: fc.record({
        header,
        durations,
        changedRevision: orNone(whole<Revision>(1)),
        summonedRevision: orNone(whole<Revision>(1)),
        changes: list(
          fc.record({
            revision: whole<Revision>(1),
            kind: fc.constantFrom<api.HoldChangeKind>(
              ...(["granted", "released", "expired", "reshaped", "retired"] as const),
              ...(["successorSet", "successorLifted"] as const),
            ),
            range,
          }),
        ),
      }),
    },
    ...grantSamples(words),
    withdrawSuccessor: {
      request: fc.record({
        requestId,
        group,
        rangeId: name,
        expectedEpoch: whole<Epoch>(1),
        expectedDescriptorRevision: whole<Revision>(1),
      }),
      answer: fc.record({ header, range, replayed: fc.boolean() }),
    },
    ...boundsPairs({ ...words, epoch, revision: whole<Revision>(1) }),
    release: {
      request: fc.record({
        owner,
        group,
        ranges: list(
          fc.record({
            rangeId: name,
            epoch: whole<Epoch>(1),
            handOverRevision: orNone(whole<Revision>(1)),
            descriptorRevision: orNone(whole<Revision>(1)),
          }),
          1,
        ),
        untrusted: fc.boolean(),
      }),
      answer: outcomes,
    },
  },
  keyspaces: {
    ...balancerSamples(words),
    ...shardSamples({ header, name }, span),
    deleteKeyspace: deletionSamples(words),
    createKeyspace: {
      request: both(keyspaceChoice, fc.record({ requestId, name })),
      answer: fc.record({ header, keyspace: keyspaceRecord, replayed: fc.boolean() }),
    },
    updateKeyspace: {
      request: both(fc.record({ requestId, keyspace: name }), leaseTerms),
      answer: fc.record({ header, keyspace: keyspaceRecord, replayed: fc.boolean() }),
    },
    listKeyspaces: {
      request: fc.record({
        ...page,
        allowPartial: flag,
        skipCounts: flag,
        names: fc.tuple(name),
        checkNames: fc.tuple(name),
      }),
      answer: fc.record({
        missingNames: fc.tuple(name),
        deletedWithoutData: fc.tuple(name),
        unavailableGroups: fc.tuple(uint32<GroupId>(1)),
        header,
        keyspaces: list(keyspaceRecord),
        nextPageToken: text,
        staleness,
      }),
    },
    defineRanges: {
      request: fc.record({
        requestId,
        keyspace: name,
        splitKeys: ascendingKeys.map((keys) => keys.filter((one) => one.length > 0)),
      }),
      answer: fc.record({ header, rangeCount: whole<number>(), replayed: fc.boolean() }),
    },
    stageImport: {
      request: stageImportRequest,
      answer: fc.record({ header, stagedRows: whole<number>(), expiresInMs: whole<number>() }),
    },
    commitImport: {
      request: fc.record({ keyspace: name, importId: name, rowCount: whole<number>(1) }),
      answer: fc.record({ header, rangeCount: whole<number>(), grantedCount: whole<number>() }),
    },
    abortImport: {
      request: fc.record({ keyspace: name, importId: name }),
      answer: fc.record({ header }),
    },
  },
  moves: { ...operatorSamples(words), ...checkSamples(words), ...copySamples(words) },
  cluster: {
    ...backupSamples(words),
    getStatus: {
      request: fc.oneof(fc.constant({}), fc.record({ linearizableGroup: group })),
      answer: fc.record({
        header,
        clusterName: text,
        productVersion: text,
        storeUuid: name,
        uptimeMs: whole<number>(),
        servers: list(
          fc.record({
            serverId: uint32<ServerId>(1),
            grpcAddress: address,
            peerAddress: address,
            httpAddress: address,
            reachable: fc.boolean(),
          }),
        ),
        ...ownStatus(name, text),
        groups: list(groupStatus({ group, revision, membership })),
      }),
    },
    transferLeader: {
      request: fc.record({
        group,
        toServerId: orNone(uint32<ServerId>(1)),
      }),
      answer: fc.record({
        header,
        leaderServerId: uint32<ServerId>(1),
        elapsedMs: whole<number>(),
      }),
    },
    changeMembers: {
      request: fc.record({
        group,
        addServerIds: serverIds,
        promoteServerIds: serverIds,
        removeServerIds: serverIds,
        asOf: whole<number>(),
        dryRun: fc.boolean(),
      }),
      answer: fc.record({ header, membership }),
    },
    putServer: {
      request: fc.record({
        serverId: uint32<ServerId>(1),
        grpcAddress: address,
        peerAddress: address,
        httpAddress: address,
        storeUuid: name,
      }),
      answer: fc.record({ header }),
    },
    removeServer: {
      request: fc.record({ serverId: uint32<ServerId>(1) }),
      answer: fc.record({ header }),
    },
    listWatches: {
      request: fc.constant({}),
      answer: fc.record({
        header,
        total: fc.maxSafeNat(),
        watches: list(watchStatus({ peer: address, keyspace: nameOrNone, span })),
      }),
    },
  },
};

interface LoosePair {
  readonly request: fc.Arbitrary<unknown>;
  readonly answer: fc.Arbitrary<unknown>;
}

/** The samples of a method of the list of rows. */
export function samplesOf(service: keyof ApiServices, method: string): LoosePair {
  const pair = (SAMPLES[service] as unknown as Record<string, LoosePair | undefined>)[method];
  if (pair === undefined) throw new Error(`no samples of ${service}.${method}`);
  return pair;
}
