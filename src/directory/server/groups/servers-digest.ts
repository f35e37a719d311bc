/**
 * The digest in each header by which clients notice a change of the membership (decision 0106).
 */

import { utf8ToBytes } from "../../../common/base/bytes.ts";
import { crc32c } from "../../../common/base/crc32c.ts";
import type { ClusterServers } from "./cluster-servers.ts";

/** Every header asks for the digest, so it is computed once for each list. */
export function serversDigest(servers: Pick<ClusterServers, "all" | "list">): () => number {
  let { list } = servers;
  let digest: number | undefined;
  return () => {
    if (digest !== undefined && list === servers.list) return digest;
    ({ list } = servers);
    const text = servers.all.map((one) => `${one.serverId}=${one.grpcAddress}`).join();
    // It is never 0, and it fits into three bytes on the wire.
    return (digest = 1 + (crc32c(utf8ToBytes(text)) % (2 ** 21 - 1)));
  };
}
