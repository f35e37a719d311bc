/**
 * The commands by which a shard learns that the cluster has lost state (law 49): a node shows the
 * epochs that it has seen, another shard passes its witnesses on, or an operator overrules them.
 */

import {
  type Epoch,
  generationOf,
  type GroupId,
  type Revision,
} from "../../../../common/base/brands.ts";
import type { Bytes } from "../../../../common/base/bytes.ts";
import {
  brandedUint,
  byteString,
  type Codec,
  list,
  struct,
  text,
} from "../../../../common/base/codec.ts";
import { DELETED_KEPT } from "../keyspaces/deletion.ts";
import type { Keyspace, ShardFeature, ShardState } from "../state.ts";
import { epochCodec } from "../types.ts";
import { isCollectingReports } from "./gate.ts";
import { addWitnesses } from "./halting.ts";
import { type Witness, witnessCodec, WITNESSES_TABLE, witnessesOf } from "./witnesses.ts";
import { LINEAGE_VERSION as version } from "../../common/versions.ts";

declare module "../commands.ts" {
  interface ShardFeatures {
    lostState: { command: ShowEpochs | NoteWitnesses | Overrule; result: never };
  }
}

/** An epoch that a node has stored for a key, and the shard from which it learnt that epoch. */
export interface KeyEpoch {
  readonly keyspace: string;
  readonly key: Bytes;
  readonly epoch: Epoch;
  readonly group: GroupId;
}

/** The proposer has checked that the node learnt these epochs from this cluster. */
export interface ShowEpochs {
  readonly kind: "showEpochs";
  readonly nodeId: string;
  readonly epochs: readonly KeyEpoch[];
}

/** The witnesses of another shard. */
export interface NoteWitnesses {
  readonly kind: "noteWitnesses";
  readonly witnesses: readonly Witness[];
}

/** Sets aside what these nodes have shown so far. A higher epoch makes one a witness again. */
export interface Overrule {
  readonly kind: "overrule";
  readonly nodeIds: readonly string[];
}

export const keyEpochCodec: Codec<KeyEpoch> = struct<KeyEpoch>({
  keyspace: text,
  key: byteString,
  epoch: epochCodec,
  group: brandedUint<GroupId>(),
});

export const LOST_STATE: ShardFeature<"lostState"> = {
  commands: {
    showEpochs: {
      tag: 240,
      version,
      fields: struct({ nodeId: text, epochs: list(keyEpochCodec) }),
      apply(state, _scope, command) {
        addWitnesses(state, newWitnesses(state, command));
        return { kind: "done" };
      },
    },
    noteWitnesses: {
      tag: 241,
      version,
      fields: struct({ witnesses: list(witnessCodec) }),
      apply(state, _scope, { witnesses }) {
        addWitnesses(state, witnesses);
        return { kind: "done" };
      },
    },
    overrule: {
      tag: 242,
      version,
      fields: struct({ nodeIds: list(text) }),
      apply(state, _scope, { nodeIds }) {
        const witnesses = witnessesOf(state);
        const overruled = witnesses.standing().filter(({ nodeId }) => nodeIds.includes(nodeId));
        for (const witness of overruled) witnesses.add({ ...witness, isOverruled: true });
        return { kind: "done" };
      },
    },
  },
  tables: [WITNESSES_TABLE],
};

/**
 * What the epochs prove, beyond what is on record. A replica that lags may find too much, so only
 * the result at the command's own entry counts.
 */
export function newWitnesses(state: ShardState, { epochs, nodeId }: ShowEpochs): Witness[] {
  // A restored shard asks a node that it has not met for all its epochs, and judges those itself.
  const isUnmet = state.generation > 0 && !state.incarnations.has(nodeId);
  if (isUnmet || isCollectingReports(state)) return [];
  const keyspaces = new Map(state.keyspaces.toValues().map((one) => [one.terms.name, one]));
  return epochs.flatMap((seen) => {
    const { epoch, keyspace } = seen;
    if (generationOf(epoch as number as Revision) !== state.generation) return [];
    const mapEpoch = lastEpoch(state, keyspaces.get(keyspace), seen);
    if (mapEpoch === undefined || mapEpoch >= epoch) return [];
    const witness = { nodeId, keyspace, epoch, mapEpoch, isOverruled: false };
    return witnessesOf(state).isNews(witness) ? [witness] : [];
  });
}

/** The highest epoch that the key has had, as far as the shard knows; undefined: it cannot tell. */
function lastEpoch(
  state: ShardState,
  keyspace: Keyspace | undefined,
  seen: KeyEpoch,
): Epoch | undefined {
  if (keyspace === undefined) {
    if (seen.group !== state.group) return undefined;
    const deleted = state.deletedKeyspaces;
    const mayBeDeleted =
      deleted.length >= DELETED_KEPT || deleted.some(({ name }) => name === seen.keyspace);
    return mayBeDeleted && seen.epoch <= state.revision ? undefined : (0 as Epoch);
  }
  if (seen.epoch <= keyspace.epochFloor) return undefined;
  return keyspace.ranges.containing(seen.key)?.status.epoch;
}
