/**
 * How answers and errors say which metadata shard holds what.
 */

import type { GroupId } from "../base/brands.ts";
import { WHOLE_SPAN } from "../base/span.ts";
import type {
  Header,
  KeyspaceRecord,
  SpanInShard,
  LookupBatchAnswer,
  Refusal,
  Route,
} from "./api.ts";

/** In key order; one for a keyspace that was never split. */
export function spansOf({
  group,
  spans,
}: Pick<KeyspaceRecord, "group" | "spans">): readonly SpanInShard[] {
  return spans ?? [{ span: WHOLE_SPAN, group }];
}

/** The shard to ask instead. The request has not run in the one that says so, and never will. */
export function movedTo({ metadata, reason }: Refusal): GroupId | undefined {
  const group = reason === "WRONG_GROUP" ? Number(metadata["moved_to"]) : 0;
  return group > 0 ? (group as GroupId) : undefined;
}

export function headerOfRoute({ header, otherHeaders }: LookupBatchAnswer, route: Route): Header {
  return otherHeaders?.find(({ group }) => group === route.descriptor.group) ?? header;
}
