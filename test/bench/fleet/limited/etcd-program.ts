/** Many holders of an etcd lease in one process. One that loses its lease asks for a new one. */

import { LEASE_MS_DEFAULT } from "../../../../src/common/wire/limits.ts";
import { delay } from "../../../kit/processes/waiting.ts";
import { connectToAll, holdLease, RETRY_MS } from "../../clusters/etcd-lease.ts";
import { playNodes } from "../node-steps.ts";

/** A grant that got no answer may have used its id, so each attempt takes a new one. */
const IDS_PER_NODE = 1_000_000;

playNodes(async ({ endpoints, tls }, number) => {
  const client = connectToAll(endpoints, tls);
  const served = new Set<number>();
  let [lapses, id] = [0, number * IDS_PER_NODE];
  const hold = () => holdLease(client, ++id, LEASE_MS_DEFAULT);
  const first = await hold();
  void (async () => {
    for (let lease: typeof first | void = first; ; lease = await hold().catch(() => {})) {
      if (lease !== undefined) {
        served.add(number);
        await lease.lost;
        served.clear();
        lapses++;
      }
      await delay(RETRY_MS);
    }
  })();
  return { served: () => served, lapses: () => lapses };
});
