/** Arbitrary calls about backups, restores and recovery. */

import * as fc from "fast-check";
import type { Epoch, GroupId, Revision, ServerId } from "../../../../src/common/base/brands.ts";
import type { Span } from "../../../../src/common/base/span.ts";
import type * as api from "../../../../src/common/wire/api.ts";
import type { Words } from "./words.ts";

const whole = <T extends number>(min = 0, max = 2 ** 31) =>
  fc.integer({ min, max }) as unknown as fc.Arbitrary<T>;
const few = <T>(one: fc.Arbitrary<T>) => fc.array(one, { maxLength: 3 });
const some = <T>(one: fc.Arbitrary<T>) => fc.array(one, { minLength: 1, maxLength: 3 });
const maybe = <T>(one: fc.Arbitrary<T>) => fc.option(one, { nil: undefined });
const hex = fc.stringMatching(/^[0-9a-f]{32}$/);
const serverId = whole<ServerId>(1);
const waits = { ownersStopped: fc.boolean(), acceptDataLoss: fc.boolean() };

export function backupSamples({ header, name }: Words) {
  const status = fc.record({
    header,
    waitMs: whole(),
    awaitedNodeIds: few(name),
    conflict: fc.string(),
    witnessNodeIds: maybe(some(name)),
    acceptedLosses: maybe(some(name)),
  });
  const source = fc.record({ group: whole<GroupId>(), serverId, lastIndex: fc.maxSafeNat() });
  const atNode = { group: whole<GroupId>(), nodeId: name };
  const terms = { keyspace: name, mayImport: fc.boolean() };
  return {
    issueDataPass: {
      request: fc.record({ ...atNode, ...terms }),
      answer: fc.record({ header, pass: name, address: name, validMs: whole() }),
    },
    getRevocations: {
      request: fc.record({ knownDigests: few(name) }),
      answer: fc.record({ header, digest: name, entries: few(name) }),
    },
    checkDataPass: {
      request: fc.record({ ...atNode, pass: name }),
      answer: fc.record({ header, ...terms, validMs: whole() }),
    },
    readBackup: {
      request: fc.record({ backupId: name, page: whole() }),
      answer: fc.record({ header, backupId: name, bytes: fc.uint8Array(), isLast: fc.boolean() }),
    },
    recover: {
      request: fc.record({
        ...waits,
        apply: fc.boolean(),
        generation: fc.option(whole(1, 511), { nil: undefined }),
        waitForNodes: few(name),
      }),
      answer: fc.record({
        header,
        generation: whole(1, 511),
        survivorIds: few(serverId),
        lostIds: few(serverId),
        sources: few(source),
      }),
    },
    getRestoreStatus: { request: fc.constant({}), answer: status },
    resumeGrants: {
      request: fc.record({ ...waits, overruledNodeIds: maybe(some(name)) }),
      answer: status,
    },
    raiseFleetVersion: {
      request: fc.record({ dryRun: maybe(fc.constant(true)) }),
      answer: fc.record({ header, fleetVersion: fc.nat(99), previous: fc.nat(99) }),
    },
    adoptNode: {
      request: fc.record({ nodeId: name, dryRun: maybe(fc.constant(true)) }),
      answer: fc.record({ header }),
    },
  };
}

export function reportSamples(
  { header, name }: Words,
  owner: fc.Arbitrary<api.Owner>,
  span: fc.Arbitrary<Span>,
) {
  const marks = few(
    fc.record({
      keyspace: name,
      span,
      epoch: whole<Epoch>(),
      isCopy: fc.constantFrom(true, undefined),
      holds: fc.constantFrom("complete", "partial", "nothing", "unrecorded", undefined),
      epochFloor: fc.constantFrom(7 as Epoch, undefined),
      position: fc.constantFrom(
        undefined,
        ...[0, 9].map((at) => ({ epoch: at as Epoch, offset: at })),
      ),
    }),
  );
  const purges = maybe(
    some(fc.record({ keyspace: name, epochFloor: whole<Epoch>(), upTo: whole<Epoch>() })),
  );
  const importMark = { keyspace: name, isImporting: fc.boolean(), revision: whole<Revision>() };
  const history = {
    purges,
    partnerIds: maybe(some(name)),
    importMarks: maybe(some(fc.record(importMark))),
  };
  return {
    request: fc.record({ owner, group: whole<GroupId>(), marks, ...history, isLast: fc.boolean() }),
    answer: fc.record({ header }),
  };
}

export function lineageSamples({ header, name }: Words) {
  const lineage = maybe(hex);
  const key = fc.uint8Array();
  const epochs = few(
    fc.record({ keyspace: name, key, epoch: whole<Epoch>(), group: whole<GroupId>() }),
  );
  const checkLineage = {
    request: fc.record({ nodeId: name, dataUuid: hex, lineage, epochs, generation: whole(0, 511) }),
    answer: fc.record({
      header,
      lineage,
      generationId: maybe(hex),
      isAdmitted: fc.boolean(),
      isAdopted: maybe(fc.constant(true)),
      storePosition: maybe(
        fc.record({ incarnation: whole(1, 99), position: whole(0, 99), isFinal: fc.boolean() }),
      ),
    }),
  };
  return {
    checkLineage,
    lineage,
    generationId: maybe(hex),
    generations: maybe(some(fc.record({ generation: whole(1, 511), generationId: hex, lineage }))),
    seen: maybe(fc.record({ clusterId: name, lineage: hex, epochs })),
  };
}
