/**
 * What the ranges of an owner share.
 */

import type { CopyReport } from "../../../common/wire/api.ts";
import type { CopyPace } from "../copy-pace.ts";
import type { MoverContext } from "../ports.ts";
import type { Links } from "./links.ts";
import type { Reports } from "./reports.ts";

export interface OwnerContext extends MoverContext {
  readonly links: Links;
  readonly reports: Reports;
  readonly pace: CopyPace;
  readonly replicas: (keyspace: string) => number;
  readonly minInSync: (keyspace: string) => number;
  /** undefined: the node's store works. */
  readonly storeError: () => string | undefined;
}

/** A report about one copy, without the names that its range adds. */
export type Report = Omit<CopyReport, "rangeId" | "nodeId" | "copyId" | "epoch">;
