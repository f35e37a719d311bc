// Lets a test decide which nodes state that they keep state, whatever their stores are.
import type { Client } from "../../../../src/library/client/client.ts";

/** The nodes that register through this client keep state, unless their ids are in `lacking`. */
export function keepState(client: Client, lacking: ReadonlySet<string> = new Set()): Client {
  const { register } = client.ownership;
  const stating: typeof register = (request, options) =>
    register({ ...request, keepsState: !lacking.has(request.nodeId) }, options);
  Object.assign(client.ownership, { register: stating });
  return client;
}
