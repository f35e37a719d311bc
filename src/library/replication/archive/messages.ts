/**
 * What `cadastre data export` and `cadastre data import` say to the owner of a range. These
 * messages are part of the unions in ../messages.ts.
 */

import {
  byteString,
  type Codec,
  list,
  oneOf,
  optional,
  struct,
  text,
  uint,
  type Variant,
} from "../../../common/base/codec.ts";
import type { Span } from "../../../common/base/span.ts";
import { SPAN } from "../holdings/holding.ts";
import type { Entry } from "../range-mover.ts";

interface ToOwner {
  readonly pass: string;
  readonly keyspace: string;
  /** The range's epoch by a linearizable lookup, so that a deposed owner does not answer. */
  readonly epoch: number;
  /** Within one range. */
  readonly span: Span;
}

export interface ExportPage extends ToOwner {
  readonly kind: "exportPage";
  /** A reader has one export at a time. */
  readonly readerId: string;
  /** That of the previous page. undefined: begins an export. */
  readonly cursor: string | undefined;
}

export interface ImportBatch extends ToOwner {
  readonly kind: "importBatch";
  /** All that the span is to hold, in key order. */
  readonly entries: readonly Entry[];
}

export type ArchiveRequest = ExportPage | ImportBatch;

/** All pages so far, with all changes laid over them, are a state that every member has had. */
export interface Exported {
  readonly kind: "exported";
  readonly entries: readonly Entry[];
  /** The latest writes to keys of this page and the earlier ones. */
  readonly changed: readonly Entry[];
  /** undefined: this is the last page. */
  readonly cursor: string | undefined;
}

export type ArchiveReply =
  | Exported
  /** Every member has the batch. */
  | { readonly kind: "imported" }
  /** A refusal that no retry would change. */
  | { readonly kind: "impossible"; readonly cause: "selfReplicating" | "notEmpty" };

const entries = list(struct<Entry>({ key: byteString, value: optional(byteString) }));
const toOwner = { pass: text, keyspace: text, epoch: uint, span: SPAN };

export const ARCHIVE_REQUESTS: { readonly [One in ArchiveRequest as One["kind"]]: Variant<One> } = {
  exportPage: { tag: 20, fields: struct({ ...toOwner, readerId: text, cursor: optional(text) }) },
  importBatch: { tag: 21, fields: struct({ ...toOwner, entries }) },
};

export const ARCHIVE_REPLIES: {
  readonly [One in ArchiveReply as One["kind"]]: readonly [number, Codec<Omit<One, "kind">>];
} = {
  exported: [14, struct({ entries, changed: entries, cursor: optional(text) })],
  imported: [15, struct({})],
  impossible: [16, struct({ cause: oneOf(["selfReplicating", "notEmpty"]) })],
};
