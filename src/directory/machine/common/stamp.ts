/**
 * The stamp on a log entry's request: when it was proposed, for whom, and why. Only the ledger
 * reads it. It is no part of the command, so a retry with another stamp is the same request.
 */

import { type Codec, type FieldsOf, text, uint } from "../../../common/base/codec.ts";

export interface Stamp {
  /** The proposing server's wall clock. Without it, the other two are not encoded. */
  readonly wallMs?: number | undefined;
  readonly actor?: string | undefined;
  readonly reason?: string | undefined;
}

/** Stores undefined as the empty text. */
export const optionalText: Codec<string | undefined> = {
  write: (writer, value) => text.write(writer, value ?? ""),
  read: (reader) => text.read(reader) || undefined,
};

export const STAMP_FIELDS: FieldsOf<Stamp> = {
  wallMs: uint,
  actor: optionalText,
  reason: optionalText,
};
