/**
 * The part of a backup that is on other servers. A holder opens a copy-on-write snapshot of its
 * shard, and the server that takes the backup reads it in pages when that shard's turn has come.
 */

import { BackupError } from "../../../backup/errors.ts";
import type { GroupId, Revision, ServerId } from "../../../../common/base/brands.ts";
import type { Bytes } from "../../../../common/base/bytes.ts";
import {
  bool,
  brandedUint,
  byteString,
  type Codec,
  struct,
  text,
  uint,
} from "../../../../common/base/codec.ts";
import { ok } from "../../../../common/base/result.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { readHeldShard } from "../../calls/shard-queries.ts";
import type { ClusterGroups } from "../../groups/cluster-groups.ts";
import {
  AT_CURSOR,
  type CursorPage,
  type CursorPosition,
  type CursorRules,
  type Cursors,
  type FirstPage,
  openRemoteCursor,
  type RemoteCursor,
} from "../../peers/cursors.ts";
import { type Answered, binaryCodecs, peerMethod } from "../../peers/methods.ts";
import { backupRules, firstPage } from "./readers.ts";
import { inSlices, piecesOf } from "./slices.ts";

/** A snapshot waits while the shards before it are sent, so it may be idle for minutes. */
export const CUT_RULES: CursorRules = backupRules(256, 600_000);

type Holder = ClusterGroups & { readonly backups: { readonly cuts: Cursors } };
type OpenedCut = Required<FirstPage> & { readonly group: GroupId; readonly revision: Revision };
export type RemoteCut = RemoteCursor<OpenedCut>;

const PAGE = { id: text, bytes: byteString, isLast: bool };
const CUT = {
  open: peerMethod({
    name: "OpenCut",
    framing: "held",
    target: "holder",
    retry: "hedge",
    codecs: binaryCodecs(
      struct({}),
      struct<OpenedCut>({
        group: brandedUint<GroupId>(),
        server: brandedUint<ServerId>(),
        revision: brandedUint<Revision>(),
        ...PAGE,
      }),
    ),
    serve: async (holder: Holder, _request, context, group) => {
      const shard = await readHeldShard(holder, group, context);
      if (!shard.ok) return shard;
      const cut = shard.value.access.replica.machine.openCut();
      const closed = new AbortController();
      closed.signal.addEventListener("abort", () => cut.close());
      const pieces = inSlices(piecesOf(cut), holder, closed.signal);
      const page = await firstPage(holder.backups.cuts, { pieces, close: () => closed.abort() });
      const { revision } = cut;
      return page.ok ? ok({ group, server: holder.self, revision, ...page.value }) : page;
    },
  }),
  read: peerMethod({
    name: "ReadCut",
    ...AT_CURSOR,
    codecs: binaryCodecs(
      struct({ id: text, number: uint }) as Codec<CursorPosition>,
      struct<Required<CursorPage>>(PAGE),
    ),
    serve: ({ backups }: Holder, position) => backups.cuts.read(position),
  }),
  close: peerMethod({
    name: "CloseCut",
    ...AT_CURSOR,
    codecs: binaryCodecs(text, struct({})),
    serve: ({ backups }: Holder, id) => {
      backups.cuts.close(id);
      return ok({});
    },
  }),
  pageTimeoutMs: 10_000,
};

/** Opens a snapshot of every shard that other servers answer for. If one fails, all are closed. */
export async function openRemoteCuts(
  groups: ClusterGroups,
  context: CallContext,
): Answered<readonly RemoteCut[]> {
  const opened = await Promise.all(
    groups.holders.remote.map((group) =>
      openRemoteCursor(groups, CUT, { group, request: {} }, context),
    ),
  );
  const cuts = opened.flatMap((one) => (one.ok ? one.value : []));
  const failure = opened.find((one) => !one.ok);
  if (failure !== undefined) for (const cut of cuts) cut.close();
  return failure ?? ok(cuts);
}

/** Throws a BackupError if the holder stops answering. */
export async function* remotePieces(cut: RemoteCut): AsyncGenerator<Bytes> {
  for (let page = await cut.next(); page.ok; page = await cut.next()) {
    yield page.value.bytes;
    if (page.value.isLast) return;
  }
  const { group, server } = cut.first;
  throw new BackupError(
    `server ${server} stopped sending shard ${group}`,
    "start the backup again",
  );
}
