/**
 * The cluster's lineage (law 49): a random id that tells the data of this cluster's storage nodes
 * from any other data. It is set once. Backups, restores and recoveries keep it. Each of the
 * generations that they begin has a random id of its own (law 57).
 */

import { generationOf } from "../../../common/base/brands.ts";
import { struct, text } from "../../../common/base/codec.ts";
import { perState, table } from "../common/snapshot/table.ts";
import type { RootFeature, RootState } from "./state.ts";
import { DURABILITY_VERSION, LINEAGE_VERSION as version } from "../common/versions.ts";

declare module "./commands.ts" {
  interface RootFeatures {
    lineage: { command: SetLineage | SetGenerationId; result: never };
  }
}

/** Only the first one has an effect. */
export interface SetLineage {
  readonly kind: "setLineage";
  readonly lineage: string;
}

/** Only the first one of a generation has an effect. */
export interface SetGenerationId {
  readonly kind: "setGenerationId";
  readonly generationId: string;
}

const generationCell: (state: RootState) => { id: string | undefined } = perState(() => ({
  id: undefined,
}));

/** undefined until it is set, from cluster version 8, and in a cluster that was never restored. */
export function generationIdOf(state: RootState): string | undefined {
  return generationCell(state).id;
}

export function forgetGenerationId(state: RootState): void {
  generationCell(state).id = undefined;
}

export const LINEAGE: RootFeature<"lineage"> = {
  commands: {
    setLineage: {
      tag: 240,
      version,
      fields: struct({ lineage: text }),
      apply(state, _events, { lineage }) {
        if (state.version >= version) state.lineage ??= lineage;
        return { kind: "done" };
      },
    },
    setGenerationId: {
      tag: 160,
      version: DURABILITY_VERSION,
      fields: struct({ generationId: text }),
      apply(state, _events, { generationId }) {
        if (state.version >= DURABILITY_VERSION) generationCell(state).id ??= generationId;
        return { kind: "done" };
      },
    },
  },
  tables: [
    table<RootState, { kind: "id"; id: string }>({
      position: 161,
      records: {
        id: {
          tag: 161,
          version: DURABILITY_VERSION,
          after: ["start"],
          fields: struct({ id: text }),
        },
      },
      cut(state) {
        const id = generationIdOf(state);
        return id === undefined ? [] : [{ kind: "id", id }];
      },
      load: (state) => ({ take: ({ id }) => void (generationCell(state).id = id) }),
    }),
    table<RootState, { kind: "lineage"; lineage: string }>({
      position: 240,
      records: {
        lineage: { tag: 240, version, after: ["start"], fields: struct({ lineage: text }) },
      },
      cut: ({ lineage }) => (lineage === undefined ? [] : [{ kind: "lineage", lineage }]),
      load: (state) => ({ take: ({ lineage }) => void (state.lineage = lineage) }),
    }),
  ],
};

/**
 * The lineage that the cluster has, or will get at version 7. A cluster that was never restored
 * takes the random id of its first founder's store, so its earlier backups and disk snapshots turn
 * out to have the same lineage.
 */
export function expectedLineage(state: RootState): string | undefined {
  if (state.lineage !== undefined || generationOf(state.revision) > 0) return state.lineage;
  const founder = state.cluster?.servers[0];
  const storeUuid = founder && state.servers.get(founder.serverId)?.storeUuid;
  const digits = storeUuid?.replaceAll("-", "") ?? "";
  return /^[0-9a-f]{32}$/.test(digits) ? digits : undefined;
}
