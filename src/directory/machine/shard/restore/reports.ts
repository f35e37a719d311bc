/**
 * The commands that follow a restore (law 31): storage nodes report their high-water marks, and the
 * operator ends waits.
 *
 * Local data may have moved since the backup, and only the nodes know where. Their reports become
 * claims (holders.ts).
 */

import type { Epoch } from "../../../../common/base/brands.ts";
import { FLEET_AWARE_VERSION } from "../../../../common/base/cluster-version.ts";
import {
  bool,
  byteString,
  list,
  optional,
  struct,
  text,
  uint,
} from "../../../../common/base/codec.ts";
import type { ShardResult } from "../answers.ts";
import type { EntryScope, ShardFeature, ShardState } from "../state.ts";
import { epochCodec, type Holder } from "../types.ts";
import { endWaitFor, GATE_TABLES, gateOf, isHearingNodes } from "./gate.ts";
import { CLAIM_TABLES, claimCodec, claimsOf, type PurgeClaim, purgeClaimCodec } from "./claims.ts";
import { Holders, type SpanClaim } from "./holders.ts";
import { followPurges, notePurges } from "./purges.ts";
import { HighestMarks, type Mark } from "../../past/highest-marks.ts";
import { COPIES_VERSION, DURABILITY_VERSION, MOVES_VERSION } from "../../common/versions.ts";

declare module "../commands.ts" {
  interface ShardFeatures {
    restore: {
      command: ReportEpochs | ReportClaims | ReportPurges | AwaitPartners | ResumeGrants;
      result: never;
    };
  }
}

/** A part of a node's marks. Parts can be repeated, and can come in any order but for the last. */
export interface ReportEpochs extends Holder {
  readonly kind: "reportEpochs";
  readonly marks: readonly Mark[];
  /** The highest of its epochs, in any shard, that this cluster could issue again; 0: none. */
  readonly foreignEpoch: Epoch;
  readonly isLast: boolean;
}

/** Takes the place of ReportEpochs in a shard that keeps claims. */
export interface ReportClaims extends Pick<ReportEpochs, "nodeId" | "foreignEpoch" | "isLast"> {
  readonly kind: "reportClaims";
  readonly claims: readonly SpanClaim[];
}

/** Precedes the node's claims. */
export interface ReportPurges {
  readonly kind: "reportPurges";
  readonly purges: readonly PurgeClaim[];
}

/** Precedes a node's last claims: the nodes with which it has shared copies. From version 9. */
export interface AwaitPartners {
  readonly kind: "awaitPartners";
  readonly partnerIds: readonly string[];
}

export interface ResumeGrants {
  readonly kind: "resumeGrants";
  readonly ownersStopped: boolean;
  readonly acceptDataLoss: boolean;
}

/** Twice what a registry holds, so that every node of the backup can have a successor. */
const AWAITED_MAX = 50_000;

export const RESTORE: ShardFeature<"restore"> = {
  commands: {
    reportEpochs: {
      tag: 81,
      version: MOVES_VERSION,
      fields: struct({
        nodeId: text,
        dataUuid: text,
        marks: list(
          struct<Mark>({
            keyspaceId: uint,
            startKey: byteString,
            endKey: optional(byteString),
            epoch: epochCodec,
            isCopy: bool,
          }),
        ),
        foreignEpoch: epochCodec,
        isLast: bool,
      }),
      apply: reportEpochs,
    },
    reportClaims: {
      tag: 83,
      version: COPIES_VERSION,
      fields: struct({
        nodeId: text,
        claims: list(
          struct<SpanClaim>({
            name: text,
            startKey: byteString,
            endKey: optional(byteString),
            claim: claimCodec,
          }),
        ),
        foreignEpoch: epochCodec,
        isLast: bool,
      }),
      apply: reportEpochs,
    },
    reportPurges: {
      tag: 160,
      version: DURABILITY_VERSION,
      fields: struct({ purges: list(purgeClaimCodec) }),
      apply(state, _scope, { purges }) {
        notePurges(state, purges);
        return { kind: "done" };
      },
    },
    awaitPartners: {
      tag: 86,
      version: FLEET_AWARE_VERSION,
      fields: struct({ partnerIds: list(text) }),
      apply: awaitPartners,
    },
    resumeGrants: {
      tag: 82,
      version: MOVES_VERSION,
      fields: struct({ ownersStopped: bool, acceptDataLoss: bool }),
      apply: resumeGrants,
    },
  },
  tables: [...GATE_TABLES, ...CLAIM_TABLES],
};

function awaitPartners(state: ShardState, _scope: EntryScope, command: AwaitPartners): ShardResult {
  if (!isHearingNodes(state)) return { kind: "done" };
  const { awaited, settled } = gateOf(state);
  for (const nodeId of command.partnerIds) {
    if (!settled.has(nodeId) && awaited.size < AWAITED_MAX) awaited.set(nodeId, nodeId);
  }
  return { kind: "done" };
}

function resumeGrants(state: ShardState, scope: EntryScope, command: ResumeGrants): ShardResult {
  const gate = gateOf(state);
  if (command.ownersStopped && gate.point) gate.point = { ...gate.point, grantsAtMs: 0 };
  if (command.acceptDataLoss) for (const id of gate.awaited.toValues()) gate.awaited.delete(id);
  const tables = claimsOf(state);
  if (command.acceptDataLoss && tables.rules?.acceptsLoss === false) {
    tables.rules = { ...tables.rules, acceptsLoss: true };
    const holders = new Holders(state, scope);
    for (const keyspace of state.keyspaces.values()) holders.settle(keyspace);
  }
  return { kind: "done" };
}

function reportEpochs(
  state: ShardState,
  scope: EntryScope,
  command: ReportEpochs | ReportClaims,
): ShardResult {
  const { foreignEpoch, nodeId } = command;
  const { foreignEpochs, point } = gateOf(state);
  if (point === undefined) return { kind: "done" };
  if (foreignEpoch > (foreignEpochs.get(nodeId) ?? 0)) foreignEpochs.set(nodeId, foreignEpoch);
  if (command.kind === "reportClaims") {
    const holders = new Holders(state, scope);
    holders.report(command.claims);
    followPurges(state, holders, command.isLast);
  } else {
    const marks = new HighestMarks(state, scope, point, { nodeId, dataUuid: command.dataUuid });
    for (const mark of command.marks) marks.add(mark);
  }
  if (command.isLast) endWaitFor(state, nodeId);
  return { kind: "done" };
}
