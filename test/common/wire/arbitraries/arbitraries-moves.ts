/** Arbitrary requests and answers of the Moves service. */

import * as fc from "fast-check";
import type { Epoch, Incarnation, Revision } from "../../../../src/common/base/brands.ts";
import type { Words } from "./words.ts";

const positive = <T extends number>(max = Number.MAX_SAFE_INTEGER): fc.Arbitrary<T> =>
  fc.integer({ min: 1, max }) as unknown as fc.Arbitrary<T>;
const orNone = <T>(one: fc.Arbitrary<T>) => fc.option(one, { nil: undefined });
const some = <T>(one: fc.Arbitrary<T>) => fc.array(one, { minLength: 1, maxLength: 3 });
const [id, epoch, count] = [positive<Revision>(), positive<Epoch>(), fc.maxSafeNat()];
const flag = fc.constantFrom(true, undefined);
const line = fc.string({ minLength: 1, maxLength: 20 });
const position = fc.record({ epoch, offset: count });
const progress = fc.record({
  totalBytes: count,
  copiedBytes: count,
  changedBytes: count,
  appliedBytes: count,
});

export function operatorSamples({ group, header, name, requestId, span }: Words) {
  const range = { rangeId: name, keyspace: name, span };
  const move = fc.record({
    ...range,
    moveId: id,
    purpose: name,
    fromNodeId: orNone(name),
    toNodeId: name,
    epoch,
    step: name,
    cause: name,
    reason: line,
    waitingFor: line,
    elapsedMs: count,
    deadlineInMs: count,
    progress,
    rates: fc.record({ copyRate: count, changeRate: count, applyRate: count }),
    snapshotPosition: orNone(position),
    fencePosition: orNone(position),
    maxBytesPerSecond: count,
    allowSameZone: fc.boolean(),
  });
  const answer = fc.record({ header, move, replayed: fc.boolean() });
  const byId = { request: fc.record({ group, moveId: id }), answer };
  const start = fc.record({
    requestId,
    group,
    rangeId: name,
    expectedEpoch: epoch,
    expectedDescriptorRevision: id,
    toNodeId: name,
    fromNodeId: orNone(name),
    maxBytesPerSecond: orNone(positive<number>()),
    settleMs: orNone(positive<number>(86_400_000)),
    timeoutMs: orNone(positive<number>(86_400_000)),
    allowSameZone: flag,
  });
  return {
    startMove: { request: start, answer },
    getMove: byId,
    abortMove: byId,
    reverseMove: byId,
    listMoves: {
      request: fc.record({
        group,
        keyspace: orNone(name),
        unfinishedOnly: flag,
        afterMoveId: orNone(id),
      }),
      answer: fc.record({ header, moves: some(move), hasMore: fc.boolean() }),
    },
  };
}

export function checkSamples({ group, header, name, span }: Words) {
  const subject = { nodeId: name, keyspace: name };
  const finding = fc.record({
    ...subject,
    kind: name,
    span,
    rangeId: orNone(name),
    mapEpoch: epoch,
    nodeEpoch: epoch,
  });
  const node = fc.record({
    nodeId: name,
    state: name,
    findings: some(finding),
    findingCount: count,
  });
  const check = { request: fc.record({ group }), answer: fc.record({ header, nodes: some(node) }) };
  const obstacle = fc.record({
    ...subject,
    reason: name,
    rangeCount: count,
    firstRangeId: name,
    message: line,
  });
  const fallback = fc.record({
    nodeId: orNone(name),
    isRunning: fc.boolean(),
    rangeCount: count,
    rangeIds: some(name),
    ageMs: orNone(count),
  });
  return {
    startCheck: { ...check, request: fc.record({ group, data: flag }) },
    getCheck: check,
    acceptStore: {
      request: fc.record({ group, nodeId: name, dryRun: flag }),
      answer: fc.record({ header, storeId: orNone(name) }),
    },
    previewLoss: {
      request: fc.record({ group, nodeId: name, rangeIds: some(name) }),
      answer: fc.record({ header, fallbacks: some(fallback) }),
    },
    canStop: {
      request: fc.record({ nodeIds: some(name) }),
      answer: fc.record({
        header,
        obstacles: some(obstacle),
        warnings: some(fc.record({ keyspace: name, reason: name, message: name })),
      }),
    },
  };
}

export function copySamples({ group, header, name, owner, range, span }: Words) {
  const order = { rangeId: name, deletionId: id };
  const copy = { rangeId: name, nodeId: name, copyId: id };
  const report = fc.record({
    ...copy,
    epoch,
    event: fc.constantFrom(
      "copying",
      "catchingUp",
      "caughtUp",
      "confirmed",
      "failed",
      "withdrawn",
      "stepDown",
      "isolated",
    ),
    position,
    progress: orNone(progress),
    handOverRevision: id,
    incarnation: positive<Incarnation>(),
    why: orNone(line),
    fault: orNone(fc.constantFrom("other", "noRoom")),
  });
  const refused = some(fc.constantFrom(undefined, "NOT_FOUND" as const, "NO_SUCCESSOR" as const));
  const mover = fc.record({ nodeId: name, address: line });
  const [protocol, nodeIds] = [orNone(positive<number>(9)), orNone(some(name))];
  const kind = fc.constantFrom("dataDiffers", "dataUnchecked", "keptCopy");
  const finding = fc.record({ kind, nodeId: name, keyspace: name, span, rangeId: name, epoch });
  const status = {
    protocol,
    storeError: orNone(line),
    storeFault: orNone(fc.constantFrom("lostData", "slowNode", "foreignStore")),
    unreachable: nodeIds,
    reached: nodeIds,
  };
  const news = {
    keyspacesRevision: orNone(id),
    probes: orNone(some(mover)),
    checksData: flag,
    knowsSlowNodes: flag,
    knowsStores: flag,
    isStoreAccepted: flag,
    removedPartnerIds: nodeIds,
    importMarks: orNone(
      some(fc.record({ keyspace: name, isImporting: fc.boolean(), revision: id })),
    ),
  };
  const where = { span, namespace: orNone(line), isPurge: flag, keeper: orNone(mover) };
  const deletions = some(fc.record({ ...order, keyspace: name, ...where, retiredEpoch: epoch }));
  const holdings = some(fc.record({ keyspace: name, span, epoch }));
  const room = fc.record({
    freeBytes: count,
    reserveBytes: count,
    roomBytes: count,
    urgentRoomBytes: count,
    dataBytes: count,
    refused: some(fc.record({ rangeId: name, neededBytes: count })),
  });
  return {
    checkIn: {
      request: fc.record({
        owner,
        group,
        address: name,
        deleted: some(fc.record(order)),
        ...status,
        emptyRangeIds: nodeIds,
        partnerIds: nodeIds,
        importingKeyspaces: nodeIds,
        unacceptedStoreId: orNone(name),
        room: orNone(room),
        outdatedCopies: orNone(holdings),
        awaitedCopies: orNone(some(fc.record({ keyspace: name, nodeId: name, rangeCount: group }))),
      }),
      answer: fc.record({ header, deletions, checkId: id, protocol, ...news }),
    },
    logStorePosition: {
      request: fc.record({ owner, position: count, isFinal: fc.boolean() }),
      answer: fc.record({ header, isLogged: fc.boolean(), pauseMs: count }),
    },
    getCopy: {
      request: fc.record({ ...copy, group }),
      answer: fc.record({
        header,
        range,
        holder: orNone(owner),
        address: line,
        maxBytesPerSecond: count,
        moveCause: orNone(name),
        isOfEmptyRange: flag,
        isBelowMinInSync: flag,
      }),
    },
    reportCopies: {
      request: fc.record({ owner, group, reports: some(report) }),
      answer: fc.record({ header, refused }),
    },
    reportHoldings: {
      request: fc.record({ owner, group, checkId: id, holdings, findings: orNone(some(finding)) }),
      answer: fc.record({ header }),
    },
  };
}
