/** What the files of arbitraries share. */

import type * as fc from "fast-check";
import type { GroupId } from "../../../../src/common/base/brands.ts";
import type { Span } from "../../../../src/common/base/span.ts";
import type * as api from "../../../../src/common/wire/api.ts";

/** Arbitraries of what many messages hold. */
export interface Words {
  readonly requestId: fc.Arbitrary<api.RequestId>;
  readonly group: fc.Arbitrary<GroupId>;
  readonly owner: fc.Arbitrary<api.Owner>;
  readonly header: fc.Arbitrary<api.Header>;
  readonly range: fc.Arbitrary<api.RangeRecord>;
  readonly name: fc.Arbitrary<string>;
  readonly span: fc.Arbitrary<Span>;
}

export interface Pair<Request, Answer> {
  readonly request: fc.Arbitrary<Request>;
  readonly answer: fc.Arbitrary<Answer>;
}
