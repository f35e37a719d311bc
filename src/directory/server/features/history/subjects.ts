/**
 * Finds where a history query starts: at the range that holds a key now, at a live range, or at
 * the merge that retired a range.
 */

import { defined } from "../../../../common/base/assert.ts";
import { ROOT_GROUP } from "../../../../common/base/brands.ts";
import { failed, ok, type Result } from "../../../../common/base/result.ts";
import type { Span } from "../../../../common/base/span.ts";
import type { LedgerRecord } from "../../../machine/shard/ledger/records.ts";
import { Rewind } from "../../../machine/shard/ledger/rewind.ts";
import type { Origin } from "../../../machine/shard/split/records.ts";
import { LINEARIZABLE } from "../../../../common/wire/formats.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import type * as api from "../../../../common/wire/api.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import { liveShardsFirst } from "../../calls/every-shard.ts";
import { readBarrier } from "../../calls/read-barrier.ts";
import { headerOf } from "../../groups/cluster-groups.ts";
import type { Serving } from "../serving.ts";
import { lookup } from "../directory/directory.ts";
import { scanShard } from "./scan.ts";

/** `rewind` holds the state of that group at that revision. */
export interface Subject extends Origin {
  readonly header: api.Header;
  readonly keyspace: string;
  readonly rewind: Rewind;
}

type Found = Result<Subject, api.Refusal>;

export async function findKey(
  groups: Serving,
  { keyspace = "", key, hashKey, isPosition }: api.GetHistoryRequest,
  context: CallContext,
): Promise<Found> {
  const found = await lookup(
    groups,
    { keyspace, key, hashKey, isPosition, read: LINEARIZABLE },
    context,
  );
  if (!found.ok) return found;
  const { header, route, position: startKey = key } = found.value;
  return liveSubject(groups, header, route.descriptor, {
    startKey,
    endKey: Uint8Array.of(...startKey, 0),
  });
}

export async function findRange(
  groups: Serving,
  rangeId: string,
  keyspace: string | undefined,
  context: CallContext,
): Promise<Found> {
  const live = await groups.services().directory.getRange({ rangeId, read: LINEARIZABLE }, context);
  if (!live.ok && live.error.reason !== "NOT_FOUND") return live;
  const found = live.ok
    ? liveSubject(groups, live.value.header, live.value.range.descriptor)
    : await findRetired(groups, rangeId, context);
  // The caller's permission was checked against the keyspace that it named.
  const isElsewhere =
    found?.ok === true && keyspace !== undefined && keyspace !== found.value.keyspace;
  if (found !== undefined && !isElsewhere) return found;
  const where = keyspace === undefined ? "" : ` in keyspace "${keyspace}"`;
  const message = `there is no range ${rangeId}${where}, and no history of one; ask for a key`;
  return failed(
    refusal("NOT_FOUND", message, { metadata: { range_id: rangeId }, field: "range_id" }),
  );
}

function liveSubject(
  { rootState, shards }: Serving,
  header: api.Header,
  { keyspace, rangeId, span, epoch, owner }: api.Descriptor,
  asked: Span = span,
): Found {
  const { group, revision } = header;
  const keyspaceId =
    shards.get(group)?.state.rangesById.get(rangeId)?.keyspaceId ??
    rootState.keyspaceIds.get(keyspace);
  if (keyspaceId === undefined) {
    return failed(refusal("TRANSIENT", `this server does not know "${keyspace}" yet; try another`));
  }
  const rewind = new Rewind(keyspaceId, asked, { rangeId, ...span, epoch, owner });
  return ok({ header, group, revision, keyspace, rewind });
}

async function findRetired(
  groups: Serving,
  rangeId: string,
  context: CallContext,
): Promise<Found | undefined> {
  const [madeIn = 0, madeAt = 0] = rangeId.split(".").map(Number);
  const unread = await readBarrier(groups.root, context);
  if (unread !== undefined) return failed(unread);
  const header = headerOf(groups, ROOT_GROUP);
  for (const group of liveShardsFirst(groups)) {
    if (group < madeIn) continue;
    let subject: Subject | undefined;
    const take = (record: LedgerRecord): boolean => {
      if (record.kind !== "bounds" || record.before[1]?.rangeId !== rangeId) {
        return record.at.revision > madeAt;
      }
      const { keyspaceId, revision } = record.at;
      const keyspace = groups.rootState.keyspaces.get(keyspaceId)?.settings.name;
      const rewind = new Rewind(
        keyspaceId,
        record.before[1],
        defined(record.after[0], "a merge leaves a range"),
      );
      if (keyspace !== undefined) subject = { header, group, revision, keyspace, rewind };
      return false;
    };
    const end = await scanShard(groups, { group }, { take }, context);
    if (!end.ok) return end;
    if (subject !== undefined) return ok(subject);
  }
  return undefined;
}
