/**
 * The public services of a server, assembled from the feature modules. A module exports one handler
 * per RPC, under the RPC's name, and the error texts of its commands. The compiler reports an RPC
 * without a handler, and a machine's reason without a text.
 */

import type { Rpcs } from "../../../common/wire/methods.ts";
import { RESTORE_PHRASES } from "./backups/phrases.ts";
import * as backups from "./backups/backups.ts";
import * as dataPasses from "./backups/data-passes.ts";
import { reportEpochs } from "./backups/epoch-reports.ts";
import { raiseFleetVersion } from "./cluster/fleet.ts";
import { getCallerSecret } from "./cluster/caller-secret.ts";
import * as members from "./cluster/members.ts";
import { getRevocations } from "./cluster/revocations.ts";
import * as status from "./cluster/status.ts";
import * as transferLeader from "./cluster/transfer-leader.ts";
import * as directory from "./directory/directory.ts";
import * as lists from "./directory/lists.ts";
import * as summaries from "./directory/summaries.ts";
import * as history from "./history/history.ts";
import * as balancer from "./placement/balancer.ts";
import * as deletion from "./keyspaces/delete-keyspace.ts";
import * as imports from "./keyspaces/imports.ts";
import * as keyspaces from "./keyspaces/keyspaces.ts";
import type { Handler } from "./serving.ts";
import * as shardMoves from "./shards/move-shard.ts";
import * as shards from "./shards/shards.ts";
import * as splits from "./splits/splits.ts";
import * as renewal from "./leases/renew.ts";
import * as sessions from "./leases/sessions.ts";
import { checkLineage } from "./lineage/check.ts";
import { adoptNode } from "./lineage/strays.ts";
import * as load from "./load/load.ts";
import * as readiness from "./nodes/readiness.ts";
import * as lifecycle from "./nodes/lifecycle.ts";
import * as registration from "./nodes/registration.ts";
import { reportKeyRules } from "../../health/findings/key-rules.ts";
import { reportLinks } from "../../health/findings/links.ts";
import { reportUnreachable } from "../../health/findings/unreachable.ts";
import * as bounds from "./ranges/bounds.ts";
import { grantEach } from "./ranges/grant-each.ts";
import * as grants from "./ranges/grants.ts";
import * as placement from "./ranges/placement.ts";
import { type ErrorTexts, REQUEST_ID_ERRORS } from "../calls/refusals.ts";
import { MOVE_PHRASES } from "./moves/errors.ts";
import { checkIn } from "./moves/check-in.ts";
import * as copies from "./moves/copies.ts";
import * as moves from "./moves/moves.ts";
import * as checks from "./moves/checks.ts";
import { previewLoss } from "./moves/losses.ts";
import { logStorePosition } from "./moves/store-positions.ts";
import { acceptStore } from "./moves/stores.ts";
import { listEvents } from "./history/recent.ts";
import { getVerdict } from "../../health/findings/verdict.ts";

export const HANDLERS: { readonly [Name in keyof Rpcs]: Handler<Name> } = {
  ...backups,
  ...dataPasses,
  reportEpochs,
  ...members,
  getCallerSecret,
  raiseFleetVersion,
  getRevocations,
  ...status,
  ...transferLeader,
  ...directory,
  ...lists,
  ...summaries,
  ...history,
  ...balancer,
  ...deletion,
  ...imports,
  ...keyspaces,
  ...shards,
  ...splits,
  ...shardMoves,
  ...renewal,
  ...sessions,
  checkLineage,
  adoptNode,
  ...load,
  ...readiness,
  ...lifecycle,
  ...registration,
  ...bounds,
  ...grants,
  grantEach,
  ...placement,
  ...moves,
  checkIn,
  ...copies,
  ...checks,
  acceptStore,
  previewLoss,
  logStorePosition,
  listEvents,
  getVerdict,
  reportUnreachable,
  reportKeyRules,
  reportLinks,
  watch: ({ watches }, request, context) => watches.watch(request, context),
  watchShardMap: ({ watches }, request, context) => watches.watchShardMap(request, context),
};

export const ERROR_TEXTS: ErrorTexts = {
  shard: {
    ...REQUEST_ID_ERRORS,
    ...imports.SHARD_ERRORS,
    ...keyspaces.SHARD_ERRORS,
    ...sessions.SHARD_ERRORS,
    ...lifecycle.SHARD_ERRORS,
    ...bounds.SHARD_ERRORS,
    ...grants.SHARD_ERRORS,
    ...RESTORE_PHRASES,
    ...MOVE_PHRASES,
    ...splits.SHARD_ERRORS,
  },
  root: {
    ...REQUEST_ID_ERRORS,
    ...members.ROOT_ERRORS,
    ...keyspaces.ROOT_ERRORS,
    ...shards.ROOT_ERRORS,
    ...splits.ROOT_ERRORS,
    ...shardMoves.ROOT_ERRORS,
    ...lifecycle.ROOT_ERRORS,
    ...registration.ROOT_ERRORS,
  },
};
