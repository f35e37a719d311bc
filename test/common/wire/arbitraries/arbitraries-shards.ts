/** Arbitrary calls about metadata shards. */

import * as fc from "fast-check";
import type { GroupId, ServerId } from "../../../../src/common/base/brands.ts";
import type { Span } from "../../../../src/common/base/span.ts";
import type { Header } from "../../../../src/common/wire/api.ts";

export function shardSamples(
  { header, name }: { header: fc.Arbitrary<Header>; name: fc.Arbitrary<string> },
  span: fc.Arbitrary<Span>,
) {
  const serverId = fc.integer({ min: 1 }).map((id) => id as ServerId);
  const shard = fc.record({
    group: fc.integer({ min: 1 }).map((id) => id as GroupId),
    spans: fc.array(fc.record({ keyspace: name, span }), { maxLength: 3 }),
    movingToServerIds: fc.array(serverId, { minLength: 1, maxLength: 3 }),
    pinned: fc.constant(true),
    rangeCount: fc.maxSafeNat(),
    serverIds: fc.array(serverId, { maxLength: 3 }),
    leaderServerId: fc.option(serverId, { nil: undefined }),
  });
  const shards = fc.array(shard, { maxLength: 3 });
  const group = fc.integer({ min: 1 }).map((id) => id as GroupId);
  const phase = fc.constantFrom("copying", "committed", "switched");
  const split = fc.record({ parent: group, group, keyspace: name, span, phase });
  const abandoned = fc.record({ group, why: name });
  const key = span.map(({ startKey }) => startKey);
  const request = fc.constant({});
  const spans = fc.array(fc.record({ span, group }), { maxLength: 3 });
  const hashFunction = fc.constantFrom(undefined, "xxh64");
  const map = fc.record({
    keyspaces: fc.array(fc.record({ name, hashFunction, spans }), { maxLength: 3 }),
    shards: fc.array(fc.record({ group, serverIds: fc.array(serverId) }), { maxLength: 3 }),
  });
  return {
    watchShardMap: {
      request,
      answer: fc.record({ header, map: fc.option(map, { nil: undefined }) }),
    },
    listShards: {
      request,
      answer: fc.record({ header, shards, enabled: fc.boolean(), split, abandoned }),
    },
    splitShard: {
      request: fc.record({ keyspace: name, key, enable: fc.constant(true) }),
      answer: fc.record({ header, group }),
    },
    moveShard: {
      request: fc.record({ group, serverIds: fc.array(serverId, { maxLength: 5 }) }),
      answer: fc.record({ header }),
    },
    abandonShardSplit: { request: fc.record({ group }), answer: fc.record({ header }) },
    enableShards: { request, answer: fc.record({ header }) },
  };
}
