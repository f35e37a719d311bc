/** Arbitrary requests and answers of the RPCs for problems and recent events. */

import * as fc from "fast-check";
import type { Words } from "./words.ts";

const few = <T>(one: fc.Arbitrary<T>) => fc.array(one, { maxLength: 3 });

export function problemSamples({ group, header, name }: Words) {
  const [count, names, line] = [fc.nat(), few(name), fc.string()];
  const texts = { subject: line, summary: line, cause: line, remedy: line };
  const requestsPerSecond = fc.option(count, { nil: undefined });
  const change = { timeMs: count, keyspace: name, cause: name, reason: line, rangeId: line };
  const extent = { count, isPartial: fc.boolean(), nodeIds: names, nodeCount: count };
  const maybeName = fc.option(name, { nil: undefined });
  const suspects = few(fc.record({ nodeId: name, address: name }));
  return {
    getVerdict: {
      request: fc.constant({}),
      answer: fc.record({
        header,
        verdict: name,
        problems: few(fc.record({ kind: name, severity: name, keyspaces: names, count, ...texts })),
        nodes: few(
          fc.record({
            nodeId: name,
            state: name,
            copies: count,
            requestsPerSecond,
          }),
        ),
        groups: few(fc.record({ group, aliveReplicas: count, quorum: count })),
      }),
    },
    listEvents: {
      request: fc.record({ group }),
      answer: fc.record({ header, events: few(fc.record({ ...change, ...extent })) }),
    },
    getCallerSecret: {
      request: fc.constant({}),
      answer: fc.record({
        header,
        secret: name,
        keyspaces: few(fc.record({ keyspace: name, secret: name })),
      }),
    },
    reportKeyRules: {
      request: fc.record({
        keyspace: name,
        node: fc.option(fc.record({ nodeId: name, incarnation: fc.integer({ min: 1 }) }), {
          nil: undefined,
        }),
        gateway: fc.option(name, { nil: undefined }),
        rules: names,
        isWithdrawn: fc.constantFrom(true, undefined),
      }),
      answer: fc.record({
        header,
        isLeader: fc.boolean(),
        suspects: suspects.map((all) => (all.length > 0 ? all : undefined)),
      }),
    },
    reportLinks: {
      request: fc.record({
        keyspace: name,
        senderId: name,
        process: maybeName,
        nodeId: maybeName,
        isProxy: fc.boolean(),
        isReady: fc.boolean(),
        links: few(fc.record({ nodeId: name, address: name, why: maybeName })),
      }),
      answer: fc.record({ header, isLeader: fc.boolean(), isCutOff: fc.boolean(), suspects }),
    },
    reportUnreachable: {
      request: fc.record({ group, nodeId: name, address: name, why: fc.string() }),
      answer: fc.record({ header, isLeader: fc.boolean() }),
    },
  };
}
