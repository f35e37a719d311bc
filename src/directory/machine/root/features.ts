/**
 * The list of the root's features. Its dispatch, codecs and snapshots are derived from it.
 */

import { oneOf, struct, text } from "../../../common/base/codec.ts";
import { digestMark } from "../common/digest-mark.ts";
import { Catalog } from "../common/feature.ts";
import { requestsTable } from "../common/requests/requests-table.ts";
import { BALANCING } from "./balancing.ts";
import { CALLER_SECRET } from "./caller-secret.ts";
import {
  ROOT_REFUSALS,
  type RootCommand,
  type RootEvent,
  type RootFeatures,
  type RootResult,
} from "./commands.ts";
import { IMPORT_MARKS } from "./import-marks.ts";
import { KEYSPACES } from "./keyspaces.ts";
import { LINEAGE } from "./lineage.ts";
import { NODES } from "./nodes.ts";
import { REBINDING } from "./rebinding.ts";
import { SERVERS } from "./servers.ts";
import { SHARDS } from "./shards.ts";
import type { RootFeature, RootState } from "./state.ts";
import { SPLITS } from "./splits.ts";
import { SHARD_PLACEMENT } from "./shard-placement.ts";
import { FLEET } from "./registry/fleet.ts";
import { STORE_POSITIONS } from "./registry/store-positions.ts";
import { UNUSED_NODES } from "./registry/unused-nodes.ts";

const FEATURES: { readonly [Name in keyof RootFeatures]: RootFeature<Name> } = {
  common: {
    commands: {},
    results: {
      done: { tag: 1, fields: struct({}) },
      refused: {
        tag: 4,
        fields: struct({ reason: oneOf(ROOT_REFUSALS), subject: text }),
        bytes: ({ subject }) => subject.length,
      },
    },
  },
  servers: SERVERS,
  lineage: LINEAGE,
  callerSecret: CALLER_SECRET,
  keyspaces: KEYSPACES,
  importMarks: IMPORT_MARKS,
  nodes: NODES,
  unusedNodes: UNUSED_NODES,
  fleet: FLEET,
  storePositions: STORE_POSITIONS,
  rebinding: REBINDING,
  balancing: BALANCING,
  shards: SHARDS,
  splits: SPLITS,
  shardPlacement: SHARD_PLACEMENT,
  digestMark: digestMark(40),
};

export const ROOT: Catalog<RootState, RootEvent[], RootCommand, RootResult> = new Catalog(
  Object.values(FEATURES),
  (result) => requestsTable({ client: 4, answer: 5, floor: 6 }, result),
);
