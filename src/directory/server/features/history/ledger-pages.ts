/**
 * Reads a shard's ledger in pages, from this server's replica or from another server's. Blocks have
 * the same numbers on every replica, so any of them can serve the next page.
 */

import type { GroupId, Revision } from "../../../../common/base/brands.ts";
import type { Bytes } from "../../../../common/base/bytes.ts";
import {
  brandedUint,
  byteString,
  list,
  optional,
  struct,
  uint,
} from "../../../../common/base/codec.ts";
import { failed, ok } from "../../../../common/base/result.ts";
import { type Position, positionCodec } from "../../../machine/shard/ledger/records.ts";
import { type Origin, originCodec } from "../../../machine/shard/split/records.ts";
import { revisionCodec } from "../../../machine/shard/types.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import { type ClusterGroups, shardOf } from "../../groups/cluster-groups.ts";
import { callPeer } from "../../peers/failover.ts";
import { type Answered, binaryCodecs, peerMethod } from "../../peers/methods.ts";

/** With the longest keys a block has 42 KiB, and a page must fit one peer message. */
const PAGE_BLOCKS = 16;
/** This server may be cut off from the shard, and must leave time to ask the others. */
const OWN_READ_MS = 1_000;

export interface PageRequest {
  readonly group: GroupId;
  /** The replica must have applied it. Default: all that is committed. */
  readonly revision?: Revision | undefined;
  /** The `next` of the previous page. */
  readonly from?: number | undefined;
}

export interface LedgerPage {
  /** Newest first. */
  readonly blocks: readonly Bytes[];
  readonly next: number | undefined;
  readonly floor: Position;
  readonly origin: Origin | undefined;
}

const requestCodec = struct<PageRequest>({
  group: brandedUint<GroupId>(),
  revision: optional(revisionCodec),
  from: optional(uint),
});
const pageCodec = struct<LedgerPage>({
  blocks: list(byteString),
  next: optional(uint),
  floor: positionCodec,
  origin: optional(originCodec),
});

const READ_LEDGER = peerMethod({
  name: "ReadLedger",
  framing: "plain",
  target: "holder",
  retry: "hedge",
  codecs: binaryCodecs(requestCodec, pageCodec),
  serve: localPage,
});

/** Returns a reader for one scan. Once this server has failed, only others are asked. */
export function pageReader(
  groups: ClusterGroups,
  context: CallContext,
): (request: PageRequest) => Answered<LedgerPage> {
  let isLocal = true;
  return async (request) => {
    const timeoutMs = Math.min(context.timeoutMs, OWN_READ_MS);
    const own = isLocal ? await localPage(groups, request, { timeoutMs }) : undefined;
    if (own?.ok === true) return own;
    isLocal = false;
    return await callPeer(groups, { group: request.group, method: READ_LEDGER, request }, context);
  };
}

async function localPage(
  groups: ClusterGroups,
  { group, revision, from }: PageRequest,
  context: CallContext,
): Answered<LedgerPage> {
  const found = shardOf(groups, group);
  if (!found.ok) return found;
  const shard = found.value;
  if (shard.state.revision < (revision ?? Infinity)) {
    const unread = await readBarrier(shard.access, context);
    if (unread !== undefined) return failed(unread);
  }
  const { ledger, origin } = shard.state;
  const floor = ledger?.floor ?? { revision: shard.state.revision, wallMs: 0 };
  return ok({ blocks: [], next: undefined, ...ledger?.page(PAGE_BLOCKS, from), floor, origin });
}
