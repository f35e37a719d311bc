/** Arbitrary calls about placement and the life cycle of nodes and keyspaces. */

import * as fc from "fast-check";
import type { Incarnation } from "../../../../src/common/base/brands.ts";
import type * as api from "../../../../src/common/wire/api.ts";
import type { Pair, Words } from "./words.ts";

const count = fc.maxSafeNat();
const incarnation = fc.integer({ min: 1 }) as unknown as fc.Arbitrary<Incarnation>;
const flag = fc.constantFrom(true, undefined);
const orNone = <T>(some: fc.Arbitrary<T>) => fc.option(some, { nil: undefined });

export function nodeSamples({ header, name, requestId }: Words): {
  drainNode: Pair<api.DrainNodeRequest, { header: api.Header }>;
  updateNode: Pair<api.UpdateNodeRequest, api.UpdateNodeAnswer>;
  removeNode: Pair<api.RemoveNodeRequest, { header: api.Header }>;
  describeNode: Pair<api.DescribeNodeRequest, api.DescribeNodeAnswer>;
  explainRange: Pair<api.ExplainRangeRequest, api.ExplainRangeAnswer>;
} {
  return {
    drainNode: {
      request: fc.record({
        requestId,
        nodeId: name,
        incarnation: orNone(incarnation),
        undrain: flag,
      }),
      answer: fc.record({ header }),
    },
    updateNode: {
      request: fc.record({
        requestId,
        nodeId: name,
        setLabels: orNone(fc.record({ disk: fc.string() })),
        removeLabels: orNone(fc.constant(["rack"])),
        capacity: orNone(fc.oneof(fc.constant(0), count)),
        reset: flag,
      }),
      answer: fc.record({ header, labels: fc.record({ disk: fc.string() }), capacity: count }),
    },
    removeNode: {
      request: fc.record({ nodeId: name, incarnation: orNone(incarnation), acceptDataLoss: flag }),
      answer: fc.record({ header }),
    },
    describeNode: {
      request: fc.record({ nodeId: name }),
      answer: fc.record({
        header,
        incarnation,
        draining: fc.boolean(),
        rangesMovable: count,
        rangesWithoutTarget: count,
        rangesLocal: count,
        rangesManual: count,
        oldCopies: fc.option(fc.integer({ min: 1 }), { nil: undefined }),
        oldCopiesKept: fc.option(fc.integer({ min: 1 }), { nil: undefined }),
        rangesUnflushed: orNone(fc.integer({ min: 1 })),
        unflushedWhy: orNone(name),
      }),
    },
    explainRange: {
      request: fc.record({ rangeId: name }),
      answer: fc.record({
        header,
        reason: name,
        message: fc.string(),
        holderNodeId: orNone(name),
        rules: orNone(
          fc.array(fc.record({ rule: name, isMet: fc.boolean(), message: fc.string() }), {
            minLength: 1,
          }),
        ),
      }),
    },
  };
}

export function deletionSamples({
  header,
  name,
}: Words): Pair<api.DeleteKeyspaceRequest, api.DeleteKeyspaceAnswer> {
  return {
    request: fc.record({
      keyspace: name,
      keyspaceId: orNone(fc.integer({ min: 1 })),
      force: flag,
      purgeData: flag,
    }),
    answer: fc.record({ header, keyspaceId: count, deleted: fc.boolean(), waitMs: count }),
  };
}

export function balancerSamples({ header, name, requestId }: Words): {
  updateBalancing: Pair<api.UpdateBalancingRequest, api.HeaderAnswer>;
  pauseBalancer: Pair<api.PauseBalancerRequest, api.HeaderAnswer>;
  getBalancer: Pair<api.GetBalancerRequest, api.GetBalancerAnswer>;
} {
  const balanceBy = fc.constantFrom("count" as const, "load" as const);
  const notes = fc.array(fc.record({ kind: name, rangeId: name, message: fc.string() }));
  return {
    updateBalancing: {
      request: fc.record({
        requestId,
        keyspace: name,
        balanceBy: orNone(balanceBy),
        adviseOnly: orNone(fc.boolean()),
        splitBytes: orNone(count),
      }),
      answer: fc.record({ header }),
    },
    pauseBalancer: {
      request: fc.record({ requestId, durationMs: fc.nat(600_000_000) }),
      answer: fc.record({ header }),
    },
    getBalancer: {
      request: fc.record({ keyspace: name }),
      answer: fc.record({
        header,
        balanceBy,
        adviseOnly: fc.boolean(),
        splitBytes: count,
        pausedMs: count,
        state: name,
        message: fc.string(),
        nodes: fc.array(fc.record({ nodeId: name, beforePercent: count, afterPercent: count })),
        steps: notes,
        findings: notes,
      }),
    },
  };
}
