/** Requests, records and log entries with plain defaults. A test names only what it is about. */

import type { Epoch, LogIndex, LogTimeMs, Revision, Term } from "../../src/common/base/brands.ts";
import { EMPTY_BYTES } from "../../src/common/base/bytes.ts";
import { WHOLE_SPAN } from "../../src/common/base/span.ts";
import type * as api from "../../src/common/wire/api.ts";
import type { AppendEntries } from "../../src/directory/raft/messages.ts";
import type { Entry } from "../../src/directory/raft/types.ts";
import type { Logger } from "../../src/directory/replica/ports.ts";

const ignore = (): void => {};

export const QUIET: Logger = { debug: ignore, info: ignore, warn: ignore, error: ignore };

/** The settings of a keyspace, apart from its name and its lease's times. */
export const EXCLUSIVE_RANGES = {
  kind: "range",
  hashFunction: undefined,
  leaseMode: "exclusive",
  dataKind: "none",
} as const;

export function firstRequestId(clientId: string): api.RequestId {
  return { clientId, sequence: 1, seenRevision: 0 as Revision, acknowledgedBelow: 0 };
}

export function registration(nodeId: string) {
  const addresses = [`${nodeId}:1`];
  return { nodeId, dataUuid: "0".repeat(32), addresses, zone: "", labels: {}, capacity: 0 };
}

/** A grant that expects the range to be as it is given here. */
export function grantItem(
  range: { readonly rangeId: string; readonly epoch: number; readonly descriptorRevision: number },
  owner: Pick<api.Owner, "nodeId"> & Partial<api.Owner>,
): api.GrantItem {
  return {
    rangeId: range.rangeId,
    expectedEpoch: range.epoch as Epoch,
    expectedDescriptorRevision: range.descriptorRevision as Revision,
    nodeId: owner.nodeId,
    incarnation: owner.incarnation,
  };
}

export function watchRequest(more: Partial<api.WatchRequest> = {}): api.WatchRequest {
  return {
    keyspace: "demo",
    span: WHOLE_SPAN,
    nodeId: undefined,
    resumeToken: undefined,
    failIfCompacted: false,
    everyRevision: false,
    withAddresses: false,
    promptProgress: false,
    ...more,
  };
}

export function logEntry(index: number, term: number, timeMs = 0, payload = EMPTY_BYTES): Entry {
  return {
    index: index as LogIndex,
    term: term as Term,
    kind: "command",
    timeMs: timeMs as LogTimeMs,
    payload,
  };
}

export interface AppendPlace {
  readonly term: number;
  /** The index and the term of the entry before the appended ones. */
  readonly prev: readonly [number, number];
  readonly commit: number;
}

export function appendOf(entries: readonly Entry[], place: AppendPlace): AppendEntries {
  return {
    kind: "appendEntries",
    term: place.term as Term,
    prevIndex: place.prev[0] as LogIndex,
    prevTerm: place.prev[1] as Term,
    commitIndex: place.commit as LogIndex,
    entries,
  };
}
