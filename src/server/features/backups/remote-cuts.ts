/**
 * The part of a backup that is on other servers. A holder opens a copy-on-write snapshot of its
 * shard, and the server that takes the backup reads it in pages when that shard's turn has come.
 */

import { randomUUID } from "node:crypto";
import { BackupError } from "../../../backup/errors.ts";
import type { GroupId, Revision, ServerId } from "../../../base/brands.ts";
import type { Bytes } from "../../../base/bytes.ts";
import { bool, brandedUint, byteString, struct, text, uint } from "../../../base/codec.ts";
import { ok } from "../../../base/result.ts";
import { BackupReaders } from "./readers.ts";
import { inSlices, piecesOf } from "./slices.ts";
import type { ClusterGroups } from "../../groups/cluster-groups.ts";
import {
  type Answered,
  callHolder,
  type HolderMethods,
  internalMethod,
} from "../../peers/holder-calls.ts";
import { readHeldShard } from "../../calls/shard-queries.ts";
import type { BackupPage } from "../../../wire/api.ts";
import type { CallContext } from "../../../wire/api-services.ts";

/** A snapshot waits while the shards before it are sent. */
const LIMITS = { readersMax: 256, idleMs: 600_000 } as const;
const PAGE_CALL = { timeoutMs: 10_000 } as const;

export interface RemoteCut {
  readonly group: GroupId;
  readonly server: ServerId;
  readonly revision: Revision;
  readonly first: BackupPage;
}

const page = struct<BackupPage>({ backupId: text, bytes: byteString, isLast: bool });
const OPEN = internalMethod(
  "OpenCut",
  struct({}),
  struct<RemoteCut>({
    group: brandedUint<GroupId>(),
    server: brandedUint<ServerId>(),
    revision: brandedUint<Revision>(),
    first: page,
  }),
);
const READ = internalMethod(
  "ReadCut",
  struct<{ backupId: string; number: number }>({ backupId: text, number: uint }),
  page,
);
const CLOSE = internalMethod("CloseCut", text, struct({}));

export function serveCuts(groups: ClusterGroups, methods: HolderMethods, drain: AbortSignal): void {
  const readers = new BackupReaders(groups.timers, randomUUID, LIMITS);
  drain.addEventListener("abort", () => readers.close(), { once: true });
  methods.serve(OPEN, async (_request, context, group) => {
    const shard = await readHeldShard(groups, group, context);
    if (!shard.ok) return shard;
    const cut = shard.value.access.replica.machine.openCut();
    const closed = new AbortController();
    closed.signal.addEventListener("abort", () => cut.close());
    const pieces = inSlices(piecesOf(cut), groups, closed.signal);
    const first = await readers.begin({ pieces, close: () => closed.abort() });
    return first.ok
      ? ok({ group, server: groups.self, revision: cut.revision, first: first.value })
      : first;
  });
  methods.serve(READ, ({ backupId, number }) => readers.read(backupId, number));
  methods.serve(CLOSE, (backupId) => {
    readers.drop(backupId);
    return Promise.resolve(ok({}));
  });
}

/** Of every shard that other servers answer for, or of none. */
export async function openRemoteCuts(
  groups: ClusterGroups,
  context: CallContext,
): Answered<readonly RemoteCut[]> {
  const opened = await Promise.all(
    groups.holders.remote.map((group) =>
      callHolder(groups, { group, method: OPEN, request: {} }, context),
    ),
  );
  const cuts = opened.flatMap((one) => (one.ok ? one.value : []));
  const failure = opened.find((one) => !one.ok);
  if (failure !== undefined) closeRemoteCuts(groups, cuts);
  return failure ?? ok(cuts);
}

export function closeRemoteCuts(groups: ClusterGroups, cuts: readonly RemoteCut[]): void {
  for (const { first, group, server } of cuts) {
    if (!first.isLast)
      void callHolder(groups, { group, server, method: CLOSE, request: first.backupId }, PAGE_CALL);
  }
}

/** Throws a BackupError if the holder stops answering. */
export async function* remotePieces(
  groups: ClusterGroups,
  { first, group, server }: RemoteCut,
): AsyncGenerator<Bytes> {
  yield first.bytes;
  for (let number = 1, { isLast } = first; !isLast; number++) {
    const request = { backupId: first.backupId, number };
    const next = await callHolder(groups, { group, server, method: READ, request }, PAGE_CALL);
    if (!next.ok)
      throw new BackupError(
        `server ${server} stopped sending shard ${group}`,
        "start the backup again",
      );
    yield next.value.bytes;
    ({ isLast } = next.value);
  }
}
