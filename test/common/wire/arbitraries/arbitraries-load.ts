/** Arbitrary requests and answers of ReportLoad, ReportReadiness and GetLoad. */

import * as fc from "fast-check";
import type { Epoch } from "../../../../src/common/base/brands.ts";
import type { Words } from "./words.ts";

const [count, flag] = [fc.maxSafeNat(), fc.boolean()];
const key = fc.uint8Array({ minLength: 1, maxLength: 8 });
const few = <T>(one: fc.Arbitrary<T>) => fc.array(one, { maxLength: 3 });
const usage = fc.record({
  requests: count,
  readCpuMicros: count,
  writeCpuMicros: count,
  logBytes: count,
  networkBytes: count,
  storedBytes: count,
  compactionDebtBytes: count,
});

export function loadSamples({ group, header, name, owner, span }: Words) {
  const where = { rangeId: name, nodeId: name };
  const facts = { isFull: flag, isAppendOnly: flag, splitKey: fc.option(key, { nil: undefined }) };
  const rate = { requestsPerSecond: count };
  const held = { rangeId: name, epoch: fc.integer({ min: 1 }).map((one) => one as Epoch) };
  const wait = fc.record({ ...held, forMs: count, why: name, isHandOver: flag });
  const state = fc.constantFrom("waiting", "ready", "putOff");
  return {
    reportReadiness: {
      request: fc.record({
        owner,
        group,
        sequence: count,
        keyspaces: few(
          fc.record({
            keyspace: name,
            ready: fc.nat(),
            preparing: fc.nat(),
            unready: fc.nat(),
            longestLoadMs: fc.option(count, { nil: undefined }),
            loadedAgoMs: fc.option(count, { nil: undefined }),
            waits: fc.option(fc.array(wait, { minLength: 1, maxLength: 3 }), { nil: undefined }),
            waitCount: fc.option(fc.integer({ min: 1 }), { nil: undefined }),
            hearsNoRenewal: fc.option(fc.constant(true), { nil: undefined }),
          }),
        ),
        unready: few(
          fc.record({
            ...held,
            why: name,
            isSlow: flag,
            fault: fc.constantFrom("lapsing", undefined),
          }),
        ),
        handOvers: few(fc.record({ askId: count, state })),
        serviceFault: fc.option(fc.record({ why: name, isCrash: flag }), { nil: undefined }),
        restart: fc.option(fc.record({ needsTurn: flag, isRestarting: flag, ticket: fc.nat() }), {
          nil: undefined,
        }),
        isOutOfTime: fc.option(fc.constant(true), { nil: undefined }),
        canPaceStop: fc.option(fc.constant(true), { nil: undefined }),
        failedFlushes: fc.option(
          fc.array(
            fc.record({
              keyspace: name,
              count: fc.nat(),
              why: name,
              forMs: count,
              isGivenUp: flag,
            }),
            { minLength: 1, maxLength: 3 },
          ),
          { nil: undefined },
        ),
        failingAlarms: fc.option(
          fc.array(
            fc.record({
              keyspace: name,
              count: fc.nat(),
              attempts: fc.nat(),
              delayMs: count,
              why: name,
            }),
            { minLength: 1, maxLength: 3 },
          ),
          { nil: undefined },
        ),
        mayRest: fc.option(fc.constant(true), { nil: undefined }),
      }),
      answer: fc.record({
        header,
        isLeader: flag,
        nextReportMs: fc.nat(),
        asks: few(fc.record({ ...held, askId: count, isOptional: flag })),
        turnTicket: fc.option(fc.integer({ min: 1 }), { nil: undefined }),
        restMs: fc.option(fc.integer({ min: 1 }), { nil: undefined }),
      }),
    },
    reportLoad: {
      request: fc.record({
        owner,
        group,
        sequence: count,
        elapsedMs: count,
        nodeRequests: count,
        maxRequestsPerSecond: count,
        ranges: few(fc.record({ rangeId: name, usage, keys: few(key) })),
        rests: fc.array(fc.record({ keyspace: name, usage, replicaReads: usage }), {
          minLength: 1,
          maxLength: 3,
        }),
        replicaRanges: fc.array(fc.record({ rangeId: name, usage, keys: few(key) }), {
          minLength: 1,
          maxLength: 3,
        }),
      }),
      answer: fc.record({ header, isLeader: flag, rangesWanted: fc.integer({ min: 1, max: 500 }) }),
    },
    getLoad: {
      request: fc.record({
        keyspace: name,
        limit: fc.nat(200),
        tenantSeparator: fc.option(fc.uint8Array({ minLength: 1, maxLength: 1 }), {
          nil: undefined,
        }),
      }),
      answer: fc.record({
        header,
        isLeader: flag,
        isWarm: flag,
        ...rate,
        ranges: few(fc.record({ ...where, ...facts, span, rates: usage })),
        keys: few(fc.record({ ...where, ...rate, key })),
        diskUsed: fc.record({ nowPercent: count, nodeLostPercent: count, zoneLostPercent: count }),
        tenants: few(fc.record({ ...rate, prefix: key })),
        forecastPercent: fc.option(count, { nil: undefined }),
        nodes: few(fc.record({ ...rate, nodeId: name, zone: name, maxRequestsPerSecond: count })),
      }),
    },
  };
}
