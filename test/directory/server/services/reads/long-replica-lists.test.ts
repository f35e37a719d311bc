/** Pages and watch frames stay near their budgets, however long the lists of copies are. */

import { expect, test } from "vitest";
import { utf8ToBytes } from "../../../../../src/common/base/bytes.ts";
import { PAGE_BYTES_MAX } from "../../../../../src/directory/server/features/directory/range-pages.ts";
import type { WatchFrame } from "../../../../../src/common/wire/api.ts";
import { METHODS } from "../../../../../src/common/wire/methods.ts";
import { keyspace, splittable } from "../../spans/world.ts";

test("servers and routers count a range's replicas towards a page and a frame", async () => {
  const { after, client, routed, run } = await splittable();
  const intendedReplicas = Array.from({ length: 7 }, (_, at) => String(at).repeat(64));
  const step = { keyspace, importId: "long" };
  for (let part = 0; part < 10; part++) {
    const rows = Array.from({ length: 300 }, (_, at) => ({
      startKey: utf8ToBytes(part + at === 0 ? "" : `${part}-${100 + at}`),
      intendedNodeId: undefined,
      intendedReplicas,
    }));
    await run(client.keyspaces.stageImport({ ...step, part, rows }));
  }
  await run(client.keyspaces.commitImport({ ...step, rowCount: 3_000 }));
  await run(after(2_000));
  const { listRanges, watch } = METHODS.directory;
  for (const reader of [client, routed]) {
    const request = { keyspace, pageSize: 10_000, read: { kind: "local" } } as const;
    const page = await run(reader.directory.listRanges(request));
    expect(listRanges.encodeAnswer(page).length).toBeLessThan(PAGE_BYTES_MAX);
    const sizes: number[] = [];
    const onPart = (part: WatchFrame) => void sizes.push(watch.encodeAnswer(part).length);
    await run(reader.watch({ keyspace }, { onPart })[Symbol.asyncIterator]().next());
    expect(sizes[0]).toBeLessThan(512 * 1024);
  }
});
