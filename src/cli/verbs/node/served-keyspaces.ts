// The keyspaces of `node run` and `demo node` (law 55). Without a flag, a node that the cluster
// knows keeps those that it had, and a new one takes the cluster's only keyspace.
import type { Client } from "../../../library/client/client.ts";
import { localError } from "../../../library/client/errors.ts";
import type { Timers } from "../../../library/client/ports.ts";
import { untilAvailable, type WaitOptions } from "../../../library/client/until-available.ts";
import type { ServedKeyspaces } from "../../../library/fence/served-keyspaces.ts";
import { usageError } from "../../messages/failure.ts";
import { listAllKeyspaces, namesText } from "../directory/keyspaces.ts";
import { listAllNodes } from "../directory/nodes.ts";

const CHOICE = "name its own with --keyspace, or give --all-keyspaces";

/** Waits as `waiting` says, also while the cluster has no keyspace. */
export async function servedKeyspaces(
  client: Client,
  given: { readonly nodeId: string; readonly keyspaces: ServedKeyspaces | undefined },
  waiting: WaitOptions & { readonly timers: Timers },
): Promise<ServedKeyspaces> {
  if (given.keyspaces !== undefined) return given.keyspaces;
  const call = { signal: waiting.signal };
  const choose = async (): Promise<ServedKeyspaces> => {
    const { nodes } = await listAllNodes(client, call);
    const known = nodes.find(({ nodeId }) => nodeId === given.nodeId);
    if (known !== undefined) return known.keyspaces?.length ? known.keyspaces : "all";
    const { keyspaces } = await listAllKeyspaces(client, call);
    const [only] = keyspaces;
    if (only === undefined) {
      throw localError("TRANSIENT", `it has no keyspace for this node; create one, or ${CHOICE}`);
    }
    if (keyspaces.length === 1) return [only.name];
    throw usageError(`node ${given.nodeId} could serve any of ${namesText(keyspaces)}`, CHOICE);
  };
  return await untilAvailable(choose, waiting);
}
