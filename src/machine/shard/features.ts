/**
 * The list of a shard's features. Its dispatch, codecs and snapshots are derived from it.
 */

import { oneOf, optional, struct, text, uint } from "../../base/codec.ts";
import { digestMark } from "../common/digest-mark.ts";
import { Catalog } from "../common/feature.ts";
import { requestsTable } from "../common/requests/requests-table.ts";
import { REFUSAL_REASONS, type ShardResult } from "./answers.ts";
import type { ShardCommand, ShardFeatures } from "./commands.ts";
import { GRANTS } from "./grants/grants.ts";
import { OWNER_REPORTS } from "./grants/owner-reports.ts";
import { PACING } from "./grants/pacing.ts";
import { UNTRUSTED } from "./grants/untrusted.ts";
import { IMPORTS } from "./keyspaces/imports.ts";
import { KEYSPACES } from "./keyspaces/keyspaces.ts";
import { LEASES } from "./leases/due.ts";
import { LEDGER_TABLE } from "./ledger/ledger.ts";
import { MOVES } from "./moves/feature.ts";
import { BOUNDS } from "./ranges/bounds.ts";
import { RESTORE } from "./restore/reports.ts";
import { NODE_REMOVAL } from "./sessions/node-removal.ts";
import { REBINDING } from "./sessions/rebinding.ts";
import { RENEWALS } from "./sessions/renewals.ts";
import { SESSIONS } from "./sessions/sessions.ts";
import type { EntryScope, ShardFeature, ShardState } from "./state.ts";
import { rangeRecordCodec } from "./ranges/record-codec.ts";
import { recordBytes } from "./types.ts";
import { VERSION_TABLE } from "./upgrade.ts";
import { SPLIT } from "./split/feature.ts";

const FEATURES: { readonly [Name in keyof ShardFeatures]: ShardFeature<Name> } = {
  common: {
    commands: {},
    results: {
      done: { tag: 1, fields: struct({}) },
      refused: {
        tag: 2,
        fields: struct({
          reason: oneOf(REFUSAL_REASONS),
          subject: text,
          item: optional(uint),
          range: optional(rangeRecordCodec),
          waitMs: optional(uint),
        }),
        bytes: ({ subject, range }) => subject.length + (range ? recordBytes(range) : 0),
      },
    },
    tables: [VERSION_TABLE, LEDGER_TABLE],
  },
  keyspaces: KEYSPACES,
  imports: IMPORTS,
  bounds: BOUNDS,
  sessions: SESSIONS,
  renewals: RENEWALS,
  nodeRemoval: NODE_REMOVAL,
  rebinding: REBINDING,
  leases: LEASES,
  grants: GRANTS,
  pacing: PACING,
  ownerReports: OWNER_REPORTS,
  untrusted: UNTRUSTED,
  restore: RESTORE,
  digestMark: digestMark(80),
  moves: MOVES,
  split: SPLIT,
};

export const SHARD: Catalog<ShardState, EntryScope, ShardCommand, ShardResult> = new Catalog(
  Object.values(FEATURES),
  (result) => requestsTable({ client: 10, answer: 11, floor: 12 }, result),
);
