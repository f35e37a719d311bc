/**
 * A transfer port that admits callers without TLS gives them a node's data. It must therefore stay
 * on loopback if the servers do (decision 0138).
 */

import { loopbackBinding } from "../../../common/tls/loopback.ts";
import { acceptsPlain } from "../../../common/tls/mode.ts";
import type { TlsOptions } from "../../../common/tls/tls-files.ts";
import type { ClusterStatus } from "../../../common/wire/rpcs/cluster/status.ts";

/** Resolves to the address to bind. Rejects if the port may not open, or if `readStatus` does. */
export async function checkTransferAddress(
  address: string,
  tls: TlsOptions | undefined,
  readStatus: () => Promise<Pick<ClusterStatus, "exposure">>,
): Promise<string> {
  if (tls !== undefined && !acceptsPlain(tls)) return address;
  const bound = await loopbackBinding(address);
  if (bound !== undefined) return bound;
  if ((await readStatus()).exposure !== "loopback") return address;
  throw new TypeError(
    `the transfer address ${address} would admit callers without TLS from beyond loopback, and ` +
      'the servers listen only on loopback; give transferAddress: "127.0.0.1:0", or require TLS, ' +
      "or start the servers with `cadastre serve --insecure`",
  );
}
