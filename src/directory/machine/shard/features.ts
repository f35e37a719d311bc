/**
 * The list of a shard's features. Its dispatch, codecs and snapshots are derived from it.
 */

import { digestMark } from "../common/digest-mark.ts";
import { Catalog } from "../common/feature.ts";
import type { ShardResult } from "./answers.ts";
import type { ShardCommand, ShardFeatures } from "./commands.ts";
import { COMMON, shardRequestsTable } from "./common-feature.ts";
import { GRANT_EACH } from "./grants/grant-each.ts";
import { GRANTS } from "./grants/grants.ts";
import { INHERITANCE } from "./grants/inheritance.ts";
import { OWNER_REPORTS } from "./grants/owner-reports.ts";
import { PACING } from "./grants/pacing.ts";
import { PACKS } from "./grants/packs.ts";
import { UNTRUSTED } from "./grants/untrusted.ts";
import { IMPORTS } from "./keyspaces/imports.ts";
import { KEYSPACES } from "./keyspaces/keyspaces.ts";
import { LEASES } from "./leases/due.ts";
import { MOVES } from "./moves/feature.ts";
import { NEW_STORES } from "./moves/new-stores.ts";
import { SURPLUS } from "./moves/surplus.ts";
import { BOUNDS } from "./ranges/bounds.ts";
import { LOST_STATE } from "./restore/lost-state.ts";
import { RESTORE } from "./restore/reports.ts";
import { CLOSING } from "./sessions/closing.ts";
import { NODE_REMOVAL } from "./sessions/node-removal.ts";
import { REBINDING } from "./sessions/rebinding.ts";
import { RENEWALS } from "./sessions/renewals.ts";
import { SESSIONS } from "./sessions/sessions.ts";
import { SUMMONS } from "./sessions/summons.ts";
import { UNUSED_NODES } from "./sessions/unused-nodes.ts";
import type { EntryScope, ShardFeature, ShardState } from "./state.ts";
import { SPLIT } from "./split/feature.ts";

const FEATURES: { readonly [Name in keyof ShardFeatures]: ShardFeature<Name> } = {
  common: COMMON,
  keyspaces: KEYSPACES,
  imports: IMPORTS,
  bounds: BOUNDS,
  sessions: SESSIONS,
  renewals: RENEWALS,
  nodeRemoval: NODE_REMOVAL,
  closing: CLOSING,
  summons: SUMMONS,
  unusedNodes: UNUSED_NODES,
  rebinding: REBINDING,
  leases: LEASES,
  grants: GRANTS,
  grantEach: GRANT_EACH,
  pacing: PACING,
  inheritance: INHERITANCE,
  ownerReports: OWNER_REPORTS,
  packs: PACKS,
  untrusted: UNTRUSTED,
  restore: RESTORE,
  lostState: LOST_STATE,
  digestMark: digestMark(80),
  moves: MOVES,
  surplus: SURPLUS,
  newStores: NEW_STORES,
  split: SPLIT,
};

export const SHARD: Catalog<ShardState, EntryScope, ShardCommand, ShardResult> = new Catalog(
  Object.values(FEATURES),
  shardRequestsTable,
);
