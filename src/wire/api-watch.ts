/**
 * Watches in domain types (proto/cadastre/v1/directory.proto). Import them from api.ts, which lists
 * them with the rest.
 */

import type { Revision } from "../base/brands.ts";
import type { Bytes } from "../base/bytes.ts";
import type { Span } from "../base/span.ts";
import type { Header, Owner, RangeRecord } from "./api-common.ts";

export interface WatchRequest {
  readonly keyspace: string | undefined;
  readonly span: Span;
  readonly nodeId: string | undefined;
  readonly resumeToken: Bytes | undefined;
  readonly failIfCompacted: boolean;
  readonly everyRevision: boolean;
  readonly withAddresses: boolean;
  readonly promptProgress: boolean;
}

export type Cause =
  | "keyspaceCreated"
  | "rangesDefined"
  | "imported"
  | "granted"
  | "grantedNow"
  | "released"
  | "expired"
  | "successorSet"
  | "successorLifted"
  | "accepted"
  | "restarted"
  | "reOnboarded"
  | "split"
  | "merged"
  | "boundsWished";

export interface RangeChange {
  readonly before: RangeRecord | undefined;
  readonly after: RangeRecord | undefined;
  readonly cause: Cause;
}

export interface RevisionChanges {
  /** undefined: of one revision. Otherwise of all above this one: each range has one change. */
  readonly coalescedAfter: Revision | undefined;
  readonly revision: Revision;
  readonly changes: readonly RangeChange[];
}

/** Where one incarnation of a storage node is reached. */
export interface NodeAddresses {
  readonly owner: Owner;
  readonly addresses: readonly string[];
  /** Of the shard, at which this was so. Against a look-up's revision, too, the higher holds. */
  readonly revision: Revision;
}

export type WatchFrame = {
  readonly header: Header;
  /** undefined in the middle of a snapshot or revision: wait for the rest before acting on it. */
  readonly resumeToken: Bytes | undefined;
  /**
   * Only with `withAddresses`, on frames with a token: first all nodes, then those that changed.
   */
  readonly addresses?: readonly NodeAddresses[];
  /**
   * More addresses follow in the next frame. `client.watch()` reassembles them and never sets it.
   */
  readonly moreAddresses?: true;
} & (
  | {
      readonly kind: "snapshot";
      readonly ranges: readonly RangeRecord[];
      readonly first: boolean;
      readonly last: boolean;
      readonly afterCompaction: boolean;
    }
  | {
      readonly kind: "changes";
      readonly revisions: readonly RevisionChanges[];
      readonly continues: boolean;
    }
  | { readonly kind: "progress" }
);
