/**
 * A node's part in the export of a keyspace that is not `local`. Its ranges have moved without
 * their keys, so every node shows what it has, whether or not it owns the range. The ready store
 * takes no write there, so the pages need no lease and no reader's state.
 */

import { bytesToHex, compareBytes } from "../../../common/base/bytes.ts";
import type { MoverContext } from "../ports.ts";
import { namespaceOf, type RangeMover } from "../range-mover.ts";
import { PAGE_BYTES, remainingKey } from "../store/reading.ts";
import type { Exported, ExportPage } from "./messages.ts";

export async function strandedPage(
  { client, stopped: signal }: Pick<MoverContext, "client" | "stopped">,
  store: RangeMover,
  { cursor, keyspace, span }: ExportPage,
): Promise<Exported> {
  const { ranges } = await client.directory.listRanges({ keyspace, pageSize: 1 }, { signal });
  const namespace = namespaceOf({ keyspace, epochFloor: ranges[0]?.epochFloor });
  const startKey = cursor === undefined ? span.startKey : Buffer.from(cursor, "hex");
  if (compareBytes(startKey, span.startKey) < 0) throw new Error("the cursor is not of this span");
  const page = await store.snapshot({ namespace, span: { ...span, startKey } }, PAGE_BYTES);
  const nextKey = remainingKey(page.nextKey, span);
  const next = nextKey && bytesToHex(nextKey);
  return { kind: "exported", entries: page.entries, changed: [], cursor: next };
}
