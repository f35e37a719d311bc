// `cadastre dev --shards N` counts as the operator's opt-in to using several shards. The launcher
// gives it once the servers are ready, and before it says so.
import path from "node:path";
import { connect } from "../../../library/client/grpc/index.ts";
import { pathsOf } from "../certs/folder.ts";

/** `certificates` is the folder of `certs init`, if the servers use TLS. */
export async function enableShards(
  endpoints: readonly string[],
  certificates: string | undefined,
): Promise<void> {
  const tls =
    certificates === undefined
      ? undefined
      : { ca: path.join(certificates, "ca.pem"), ...pathsOf(certificates, "admin") };
  const client = connect(endpoints, { tls });
  try {
    await client.keyspaces.enableShards({}, { deadlineMs: 30_000 });
  } finally {
    client.close();
  }
}
