/**
 * The request memory as a stored table: its floor, then each client followed by its answers.
 */

import type { LogTimeMs, Revision } from "../../../../common/base/brands.ts";
import {
  brandedUint,
  type Codec,
  list,
  struct,
  text,
  uint,
} from "../../../../common/base/codec.ts";
import { type Table, table, type TableState } from "../snapshot/table.ts";
import type { Milestone } from "./request-floor.ts";
import type { StoredAnswer, StoredMemory } from "./request-ids.ts";
import type { RequestMemory } from "./request-memory.ts";

/** It is the last table of a snapshot, after any that a later version may add. */
const POSITION = 256;

export function requestsTable<State extends TableState & Remembering<Result>, Result>(
  tags: Readonly<Record<StoredMemory<Result>["kind"], number>>,
  answer: Codec<Result>,
): Table<State> {
  const revision = brandedUint<Revision>();
  const milestones = list(struct<Milestone>({ timeMs: brandedUint<LogTimeMs>(), revision }));
  return table<State, StoredMemory<Result>>({
    position: POSITION,
    records: {
      floor: { tag: tags.floor, after: ["start"], fields: struct({ floor: revision, milestones }) },
      client: {
        tag: tags.client,
        after: ["floor", "answer"],
        fields: struct({ clientId: text, mark: uint }),
      },
      answer: {
        tag: tags.answer,
        after: ["client", "answer"],
        fields: struct<StoredAnswer<Result>>({
          sequence: uint,
          seenRevision: revision,
          fingerprint: uint,
          answer,
          revision,
        }),
      },
    },
    last: ["floor", "answer"],
    cut: (state) => state.requests.openCut(),
    load: (state) => ({ take: (record) => state.requests.restore(record, state) }),
  });
}

interface Remembering<Result> extends Milestone {
  readonly requests: RequestMemory<Result>;
}
