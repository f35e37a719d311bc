/** Reads that another server must answer: who is asked, and whose word is final. */

import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../src/base/bytes.ts";
import type { Revision, ServerId } from "../../../src/base/brands.ts";
import { failed, ok } from "../../../src/base/result.ts";
import { ProxiedReads } from "../../../src/server/calls/proxied-reads.ts";
import { calledServices } from "../../../src/testing/called-services.ts";
import { VirtualClock } from "../../../src/testing/virtual-clock.ts";
import { METHODS } from "../../../src/wire/methods.ts";
import { outcomeToBytes } from "../../../src/wire/proxied-read.ts";
import { header, record, refusal } from "../../client/support.ts";

const LOOKUP = {
  keyspace: "k",
  key: utf8ToBytes("x"),
  read: { kind: "atLeast", revision: 20 as Revision },
} as const;
const LACKS = refusal("TRANSIENT", { metadata: { cause: "noReplica" } });
const ROUTE = { descriptor: record().descriptor, addresses: [], intendedNodeId: undefined };

test("a server that is behind or cut off does not keep a read from one that can answer", async () => {
  const asked: ServerId[] = [];
  const answers = {
    2: failed(refusal("TRANSIENT", { message: "this server has revision 10; try another" })),
    3: ok({ header: header({ revision: 20 }), route: ROUTE, staleness: undefined }),
  };
  const row = METHODS.directory.lookup;
  const services = calledServices(() => () => Promise.resolve(failed(LACKS)));
  const reads = new ProxiedReads(services, {
    forwarder: {
      forward: (server) => {
        asked.push(server);
        const result = outcomeToBytes(answers[server as 2 | 3], row as never);
        return Promise.resolve({ kind: "applied", index: 1 as never, result });
      },
    },
    others: () => [2, 3] as ServerId[],
    clock: new VirtualClock(1_000),
    self: 1 as ServerId,
  });
  const { directory } = reads.cover(services);
  for (let call = 0; call < 2; call++) {
    const found = await directory.lookup(LOOKUP, { timeoutMs: 2_000 });
    expect(found).toMatchObject({ ok: true, value: { header: { revision: 20, serverId: 1 } } });
  }
  expect(asked).toEqual([2, 3, 3]);
});
