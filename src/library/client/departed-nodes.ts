/**
 * Finding the storage nodes that have left for good, for those who keep addresses (law 45). A watch
 * tells a node's address once and never its end, so only the registry shows what can be dropped.
 */

import type { Owner } from "../../common/wire/api.ts";
import type { ClientDirectory } from "./requests.ts";

/** Whether a table of nodes has grown enough since its last check to be worth a listing. */
export function hasOutgrown(size: number, checkedSize: number): boolean {
  return size > checkedSize + Math.max(2, checkedSize / 4);
}

/**
 * Returns a test of whether an incarnation's node had been removed when the registry was read. If
 * the id registers again, a watch tells its address again. Throws a CoordinationError.
 */
export async function readDepartures(
  directory: Pick<ClientDirectory, "listNodes">,
  signal: AbortSignal,
): Promise<(owner: Owner) => boolean> {
  const registered = new Set<string>();
  let revision = Infinity;
  let pageToken = "";
  do {
    const page = await directory.listNodes({ pageToken, allowPartial: true }, { signal });
    for (const { nodeId } of page.nodes) registered.add(nodeId);
    revision = Math.min(revision, page.header.revision);
    pageToken = page.nextPageToken;
  } while (pageToken !== "");
  return ({ incarnation, nodeId }) => incarnation <= revision && !registered.has(nodeId);
}
