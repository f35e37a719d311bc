/** Random parts of an import, with start keys that the wire accepts. */

import * as fc from "fast-check";
import { type Bytes, compareBytes, EMPTY_BYTES } from "../../../../src/common/base/bytes.ts";
import type * as api from "../../../../src/common/wire/api.ts";

type Head = Omit<api.StageImportRequest, "rows"> & { readonly keys: readonly Bytes[] };

export function importPart(
  head: fc.Arbitrary<Head>,
  nodes: fc.Arbitrary<Omit<api.ImportRow, "startKey">>,
): fc.Arbitrary<api.StageImportRequest> {
  return head.chain(({ keyspace, importId, part, keys }) => {
    const inner = keys.filter((one) => one.length > 0);
    const starts: Bytes[] = part === 0 ? [EMPTY_BYTES, ...inner] : [new Uint8Array(1), ...inner];
    const distinct = starts.filter(
      (one, at) => starts.findIndex((other) => compareBytes(one, other) === 0) === at,
    );
    const rows = distinct
      .toSorted(compareBytes)
      .map((startKey) => nodes.map((row) => ({ startKey, ...row })));
    return fc.tuple(...rows).map((all) => ({ keyspace, importId, part, rows: all }));
  });
}
