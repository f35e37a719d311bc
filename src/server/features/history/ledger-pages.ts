/**
 * Reads a shard's ledger in pages, from this server's replica or from another server's. Blocks have
 * the same numbers on every replica, so any of them can serve the next page.
 */

import { type GroupId, type LogIndex, type Revision, ROOT_GROUP } from "../../../base/brands.ts";
import type { Bytes } from "../../../base/bytes.ts";
import {
  brandedUint,
  byteString,
  decode,
  encode,
  list,
  optional,
  struct,
  uint,
} from "../../../base/codec.ts";
import { type Position, positionCodec } from "../../../machine/shard/ledger/records.ts";
import { type Origin, originCodec } from "../../../machine/shard/split/records.ts";
import { revisionCodec } from "../../../machine/shard/types.ts";
import type { ForwardAnswer, ForwardCall } from "../../../replica/ports.ts";
import type { CallContext } from "../../../wire/api-services.ts";
import type { ClusterGroups } from "../../groups/cluster-groups.ts";

const METHOD = "/cadastre.peer.v1.Peer/ReadLedger";
/** With the longest keys a block has 42 KiB, and a page must fit one peer message. */
const PAGE_BLOCKS = 16;
const ATTEMPT_MS = 1_000;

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

/** Returns a reader for one scan. It gives undefined if no replica answers in time. */
export function pageReader(
  groups: ClusterGroups,
  context: CallContext,
): (request: PageRequest) => Promise<LedgerPage | undefined> {
  // A server that has failed once is not asked for later pages.
  const servers = new Set([groups.self]);
  for (const one of groups.rootState.servers.values())
    if (!one.isRemoved) servers.add(one.serverId);
  return async (request) => {
    const call = { group: ROOT_GROUP, method: METHOD, command: encode(requestCodec, request) };
    for (const server of servers) {
      const timeoutMs = Math.min(context.timeoutMs, ATTEMPT_MS);
      if (timeoutMs <= 0) break;
      const page =
        server === groups.self
          ? await localPage(groups, request, timeoutMs)
          : pageIn(await groups.forwarder.forward(server, { ...call, timeoutMs }));
      if (page !== undefined) return page;
      servers.delete(server);
    }
    return undefined;
  };
}

/** undefined: the call asks for something else. */
export function answerLedgerPage(
  groups: ClusterGroups,
  call: ForwardCall,
): Promise<ForwardAnswer> | undefined {
  const request = call.method === METHOD ? decode(requestCodec, call.command) : undefined;
  if (request?.ok !== true) return undefined;
  return localPage(groups, request.value, call.timeoutMs).then((page) =>
    page === undefined
      ? { kind: "failed", outcome: "notApplied", reason: "notLeader" }
      : { kind: "applied", index: 1 as LogIndex, result: encode(pageCodec, page) },
  );
}

function pageIn(answer: ForwardAnswer): LedgerPage | undefined {
  const page = answer.kind === "applied" ? decode(pageCodec, answer.result) : undefined;
  return page?.ok === true ? page.value : undefined;
}

async function localPage(
  { shards }: ClusterGroups,
  { group, revision, from }: PageRequest,
  timeoutMs: number,
): Promise<LedgerPage | undefined> {
  const shard = shards.get(group);
  if (shard === undefined) return undefined;
  if (shard.state.revision < (revision ?? Infinity)) {
    const permission = await shard.access.read({ kind: "linearizable" }, timeoutMs);
    if (permission.kind !== "ready") return undefined;
  }
  const { ledger, origin } = shard.state;
  const floor = ledger?.floor ?? { revision: shard.state.revision, wallMs: 0 };
  return { blocks: [], next: undefined, ...ledger?.page(PAGE_BLOCKS, from), floor, origin };
}
