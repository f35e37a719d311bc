/**
 * The commands that set a keyspace's fields. keyspaces.ts applies them.
 */

import type { GroupId, Revision } from "../../../common/base/brands.ts";
import type { Bytes } from "../../../common/base/bytes.ts";
import type { KeyspaceFields, KeyspaceSettings, PlacementPolicy } from "./types.ts";

/** Records a keyspace as "creating"; the root's leader then has the shard make its first range. */
export interface CreateKeyspace extends ReleasedGroups {
  readonly kind: "createKeyspace";
  readonly settings: KeyspaceSettings;
  /**
   * The shard that will hold its ranges, unless all shards are in use. Then the machine chooses, so
   * that a retry is the same command whatever was created in between.
   */
  readonly group: GroupId;
  /** The shard that the operator asked for. From cluster version 3. */
  readonly shard?: GroupId | undefined;
  /** From cluster version 7. */
  readonly fields?: KeyspaceFields | undefined;
  /** The machine chooses none of these shards if there is another. From cluster version 4. */
  readonly avoided?: readonly GroupId[] | undefined;
}

/** Records other settings; the root's leader then tells the shard. A repeat changes nothing. */
export interface UpdateKeyspace extends ReleasedGroups {
  readonly kind: "updateKeyspace";
  readonly keyspaceId: number;
  /** 0, with any other setting: the lease terms stay as they are. */
  readonly leaseDurationMs: number;
  readonly renewIntervalMs: number;
  /** From cluster version 7. */
  readonly fields?: KeyspaceFields | undefined;
  /** A minimum that only the new replicas can meet waits for them. From cluster version 8. */
  readonly defersMinimum?: boolean | undefined;
}

/** No copy is missing, so the pending minimum takes effect. From cluster version 8. */
export interface RaiseMinInSync {
  readonly kind: "raiseMinInSync";
  readonly keyspaceId: number;
  /** That of the record whose copies were counted. With another one, nothing changes. */
  readonly replicasRevision: Revision;
}

export interface Profile {
  readonly policy: PlacementPolicy;
  readonly splitKeys: readonly Bytes[];
  readonly isDeleting: boolean;
}

export type Copies = Pick<KeyspaceFields, "minInSync" | "repairAfterMs" | "purgesData">;

/** What a creation or an update has in place of `fields` before cluster version 7. */
interface ReleasedGroups {
  /** In a creation, from cluster version 2. */
  readonly profile?: Profile | undefined;
  /** In an update, from cluster version 2. */
  readonly policy?: PlacementPolicy | undefined;
  /** In a creation from cluster version 3, and only with a profile. In an update from version 5. */
  readonly replicas?: number | undefined;
  /** From cluster version 4. */
  readonly copies?: Copies | undefined;
}
