/**
 * Sessions in a snapshot, and what a shard remembers of storage nodes beyond their sessions.
 */

import { bool, list, optional, struct, text, uint } from "../../../../common/base/codec.ts";
import { numberMap } from "../../../../common/base/collections/ordered-map.ts";
import { addressChangeCodec } from "../../common/address-change.ts";
import { isAboveAll, lastOf, mapTable, type Table, table } from "../../common/snapshot/table.ts";
import { effectiveMs, isOverCap } from "../leases/grace.ts";
import { remindOfStanding } from "../leases/leases.ts";
import type { Extension, NewestIncarnation, Session, ShardState, Standing } from "../state.ts";
import { holdChangeCodec } from "../ranges/record-codec.ts";
import { type HoldChange, OWNER_FIELDS, renewalPairCodec, revisionCodec } from "../types.ts";
import { PLACEMENT_VERSION } from "../../common/versions.ts";

type SessionFields = Readonly<Omit<Session, "standings" | "held" | "changes" | "identity">>;
type StoredStanding = Readonly<Omit<Standing, "reminder">>;

/** Each session is followed by the records that belong to it. */
type StoredSession =
  | ({ readonly kind: "session" } & SessionFields)
  | { readonly kind: "identity"; readonly dataUuid: string }
  | ({ readonly kind: "standing" } & StoredStanding)
  | { readonly kind: "change"; readonly change: HoldChange };

const deadline = { deadlineMs: uint, capMs: uint };

export const SESSION_TABLES: readonly Table<ShardState>[] = [
  mapTable({
    position: 4,
    tag: 30,
    map: (state: ShardState) => state.addressChanges,
    key: (change) => change.nodeId,
    value: addressChangeCodec,
  }),
  mapTable({
    position: 5,
    tag: 2,
    map: (state: ShardState) => state.incarnations,
    key: text,
    value: struct<NewestIncarnation>({
      incarnation: OWNER_FIELDS.incarnation,
      lastRenewal: optional(renewalPairCodec),
      isClosed: bool,
    }),
  }),
  table<ShardState, StoredSession>({
    position: 6,
    records: {
      session: {
        tag: 3,
        after: ["start", "standing", "change"],
        fields: struct<SessionFields>({
          ...OWNER_FIELDS,
          openedRevision: revisionCodec,
          addresses: list(text),
          supersededUntilMs: uint,
          changesFloor: revisionCodec,
        }),
      },
      identity: {
        tag: 41,
        version: PLACEMENT_VERSION,
        after: ["session"],
        fields: struct({ dataUuid: text }),
      },
      standing: {
        tag: 4,
        after: ["session", "identity", "standing"],
        fields: struct<StoredStanding>({
          keyspaceId: uint,
          ...deadline,
          extensions: list(struct<Extension>({ order: uint, asOf: revisionCodec, ...deadline })),
        }),
      },
      change: {
        tag: 5,
        after: ["standing", "change"],
        fields: struct({ change: holdChangeCodec }),
      },
    },
    last: ["start", "standing", "change"],
    cut: (state) => sessionRecords(state.sessions.toValues().map(pictureOfSession)),
    load: (state) => ({ take: (stored) => load(state, stored) }),
  }),
];

interface SessionPicture {
  readonly stored: SessionFields;
  readonly dataUuid: string | undefined;
  readonly standings: readonly StoredStanding[];
  readonly changes: readonly HoldChange[];
  readonly changeCount: number;
}

/** The list of changes is only appended to or replaced, so a reference and a length fix it. */
function pictureOfSession(session: Session): SessionPicture {
  const { standings, held: _, changes, identity, ...stored } = session;
  return {
    stored,
    dataUuid: identity?.dataUuid,
    standings: [...standings.values()].map(({ reminder: _reminder, ...standing }) => standing),
    changes,
    changeCount: changes.length,
  };
}

function* sessionRecords(sessions: readonly SessionPicture[]): Generator<StoredSession> {
  for (const { stored, dataUuid, standings, changes, changeCount } of sessions) {
    yield { kind: "session", ...stored };
    if (dataUuid !== undefined) yield { kind: "identity", dataUuid };
    for (const standing of standings) yield { kind: "standing", ...standing };
    for (const change of changes.slice(0, changeCount)) yield { kind: "change", change };
  }
}

function load(state: ShardState, stored: StoredSession): string | undefined {
  if (stored.kind === "session") return loadSession(state, stored);
  const session = lastOf(state.sessions);
  if (stored.kind === "standing") return loadStanding(state, session, stored);
  if (stored.kind === "change") return loadChange(state, session, stored.change);
  session.identity = { nodeId: session.nodeId, dataUuid: stored.dataUuid };
  return undefined;
}

function loadSession(
  state: ShardState,
  stored: Extract<StoredSession, { readonly kind: "session" }>,
): string | undefined {
  const { kind: _, ...fields } = stored;
  const { sessions, revision } = state;
  const { nodeId, incarnation, changesFloor } = fields;
  if (!isAboveAll(sessions, nodeId)) return "sessions: order";
  const isNewest = state.incarnations.get(nodeId)?.incarnation === incarnation;
  if (!isNewest) return "MS18: a session is the newest incarnation's";
  if (changesFloor > revision) return "MS10: changes are of the past";
  sessions.set(nodeId, {
    ...fields,
    identity: undefined,
    standings: numberMap(),
    held: numberMap(),
    changes: [],
  });
  return undefined;
}

function loadStanding(
  state: ShardState,
  session: Session,
  stored: StoredStanding,
): string | undefined {
  const { keyspaceId, deadlineMs: deadline, capMs, extensions } = stored;
  if (keyspaceId <= (session.standings.last()?.[0] ?? -1)) return "standings: order";
  if ([stored, ...extensions].some(isOverCap)) return "MS6: no deadline is beyond its cap";
  const endMs = effectiveMs(stored, state.grace);
  if (endMs <= state.timeMs) return "MS5: no standing is overdue";
  const standing = { keyspaceId, deadlineMs: deadline, capMs, extensions };
  session.standings.set(keyspaceId, standing);
  remindOfStanding(state, session, standing);
  return undefined;
}

function loadChange(state: ShardState, session: Session, change: HoldChange): string | undefined {
  const { changes, changesFloor } = session;
  const isInOrder =
    change.revision >= (changes.at(-1)?.revision ?? 0) &&
    change.revision > changesFloor &&
    change.revision <= state.revision;
  if (!isInOrder) return "MS10: changes are in order";
  changes.push(change);
  return undefined;
}
