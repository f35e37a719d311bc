/**
 * The binary form of a shard's commands, which is stored in the log: tags are never reused, fields
 * of a shipped command never change; a new meaning is a new tag.
 */

import type { Epoch, Incarnation, Revision } from "../../base/brands.ts";
import {
  bool,
  brandedUint,
  byteString,
  type Codec,
  list,
  optional,
  struct,
  text,
  uint,
  union,
} from "../../base/codec.ts";
import { addressChangeCodec } from "../common/address-change.ts";
import { requestIdCodec } from "../common/requests/request-ids.ts";
import type {
  ExceptedSpan,
  ExpectedRange,
  GivenUpRange,
  GrantItem,
  ImportRow,
  KnownRange,
  RangeEpoch,
  Registration,
  ReleasedRange,
  Renewal,
  RenewalPair,
  ShardCommand,
  ShardRequest,
} from "./commands.ts";
import { keyspaceTermsCodec } from "./types.ts";

const revision = brandedUint<Revision>();
const epoch = brandedUint<Epoch>();
const incarnation = brandedUint<Incarnation>();
const rangeEpochs = list(struct<RangeEpoch>({ rangeId: text, epoch }));
const knownRange = struct<KnownRange>({ rangeId: text, epoch, descriptorRevision: revision });
const releasedRange = struct<ReleasedRange>({ rangeId: text, epoch, handOverRevision: revision });
const givenUpRange = struct<GivenUpRange>({
  rangeId: text,
  epoch,
  handOverRevision: revision,
  descriptorRevision: revision,
});
const holder = { nodeId: text, incarnation };

const excepted = struct<ExceptedSpan>({
  keyspaceId: uint,
  startKey: byteString,
  endKey: optional(byteString),
});

export const renewalPairCodec: Codec<RenewalPair> = struct<RenewalPair>({
  sequence: uint,
  nonce: uint,
});

const renewal = struct<Renewal>({
  ...holder,
  asOf: revision,
  except: list(excepted),
  pair: renewalPairCodec,
  known: list(renewalPairCodec),
});

const grantItem = struct<GrantItem>({
  rangeId: text,
  expectedEpoch: epoch,
  expectedDescriptorRevision: revision,
  nodeId: text,
  incarnation: optional(incarnation),
});

const importRow = struct<ImportRow>({ startKey: byteString, intendedNodeId: optional(text) });

const expectedRange = struct<ExpectedRange>({
  rangeId: text,
  expectedEpoch: epoch,
  expectedDescriptorRevision: revision,
});

const opening = { ...holder, provenSince: incarnation, addresses: list(text) };
const registration = struct<Registration>({ dataUuid: text, readRevision: revision });

/** Tags from 40 on belong to cluster version 2. */
export const shardCommandCodec: Codec<ShardCommand> = union<ShardCommand>({
  createKeyspace: [
    1,
    struct({ terms: keyspaceTermsCodec }),
    {
      tag: 40,
      when: "splitKeys",
      codec: struct({ terms: keyspaceTermsCodec, splitKeys: list(byteString) }),
    },
  ],
  defineRanges: [2, struct({ keyspaceId: uint, splitKeys: list(byteString) })],
  openSession: [
    3,
    struct(opening),
    { tag: 41, when: "registration", codec: struct({ ...opening, registration }) },
  ],
  renew: [4, struct({ renewals: list(renewal) })],
  accept: [5, struct({ ...holder, ranges: rangeEpochs })],
  release: [6, struct({ ...holder, ranges: list(releasedRange) })],
  grant: [7, struct({ items: list(grantItem), onlyUnowned: bool, handOver: bool })],
  withdrawSuccessor: [
    8,
    struct({ rangeId: text, expectedEpoch: epoch, expectedDescriptorRevision: revision }),
  ],
  expire: [9, struct({})],
  stageImport: [
    10,
    struct({ importId: text, keyspaceId: uint, part: uint, rows: list(importRow) }),
  ],
  commitImport: [11, struct({ importId: text, keyspaceId: uint, rowCount: uint })],
  abortImport: [12, struct({ importId: text, keyspaceId: uint })],
  grantNow: [16, struct({ items: list(grantItem), why: text })],
  updateKeyspace: [
    17,
    struct({
      keyspaceId: uint,
      leaseDurationMs: uint,
      renewIntervalMs: uint,
      recordedRevision: revision,
    }),
  ],
  reportUntrusted: [20, struct({ ...holder, ranges: rangeEpochs })],
  reOnboard: [21, struct({ items: list(grantItem) })],
  splitRange: [
    13,
    struct({
      rangeId: text,
      expectedEpoch: epoch,
      expectedDescriptorRevision: revision,
      splitKey: byteString,
      atOnce: bool,
    }),
  ],
  mergeRanges: [14, struct({ left: expectedRange, right: expectedRange, atOnce: bool })],
  refuseWish: [15, struct({ ...holder, rangeId: text, epoch, wishRevision: revision, why: text })],
  giveUp: [22, struct({ ...holder, ranges: list(givenUpRange) })],
  takeOver: [23, struct({ ...holder, ranges: list(knownRange) })],
  setAddresses: [30, addressChangeCodec],
  identifySessions: [42, struct({ sessions: list(struct({ ...holder, dataUuid: text })) })],
  fenceNode: [43, struct({ ...holder, dataUuid: text, acceptsDataLoss: bool })],
  forgetNodes: [44, struct({ nodeIds: list(text), rootRevision: revision })],
  deleteKeyspace: [45, struct({ keyspaceId: uint })],
});

export const shardRequestCodec: Codec<ShardRequest> = struct<ShardRequest>({
  requestId: optional(requestIdCodec),
  command: shardCommandCodec,
});
