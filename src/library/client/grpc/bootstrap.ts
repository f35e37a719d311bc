/**
 * Endpoints from DNS SRV records. They are read once, to begin with: who the servers are from then
 * on the cluster says itself, which knows before any DNS does.
 */

import * as dns from "node:dns/promises";
import { localError } from "../errors.ts";

/** With digits alone it is a port of the host "srv". */
const SRV = /^srv:(?!\d+$)/;

/**
 * Replaces each `srv:NAME` with the host:port of that name's SRV records, and keeps other
 * endpoints. A name that cannot be resolved is dropped. Throws TRANSIENT if no endpoint remains.
 */
export async function resolveEndpoints(
  endpoints: readonly string[],
  resolver: Pick<dns.Resolver, "resolveSrv"> = dns,
): Promise<readonly string[]> {
  let cause = "no records";
  const resolve = async (endpoint: string): Promise<readonly string[]> => {
    if (!SRV.test(endpoint)) return [endpoint];
    try {
      const records = await resolver.resolveSrv(endpoint.replace(SRV, ""));
      // Without a target a record says that there is no such service (RFC 2782).
      return records.filter(({ name }) => name !== "").map(({ name, port }) => `${name}:${port}`);
    } catch (error) {
      cause = (error as NodeJS.ErrnoException).code ?? String(error);
      return [];
    }
  };
  const resolved = (await Promise.all(endpoints.map(resolve))).flat();
  if (resolved.length > 0) return resolved;
  const message = `${endpoints.join(",")} names no server (${cause}); check it, or give host:port`;
  throw localError("TRANSIENT", message, { metadata: { cause } });
}
