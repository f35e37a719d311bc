/**
 * What each reason says and what its client does about it, in the words of
 * proto/cadastre/v1/errors.proto. The top of that file tells the form of its comments; a test
 * holds every one of them against the table in ../errors.ts.
 */

import { assert } from "../../base/assert.ts";
import { REASON_NAMES, type Reason } from "../errors.ts";
import { REASON_COMMENTS } from "../generated/reasons.ts";

export interface ReasonText {
  /** The name of the gRPC status. */
  readonly status: string;
  /** What has happened: whole sentences. */
  readonly says: string;
  /** The one prescribed action: whole sentences in the imperative, the first in lower case. */
  readonly client: string;
}

const FORM = /^([A-Z_]+)(?:, with RetryInfo)?\. (.+) Client: (.+)$/;

export function readReasonTexts(): ReadonlyMap<Reason, ReasonText> {
  const comments = REASON_COMMENTS as Readonly<Record<string, string>>;
  return new Map(REASON_NAMES.map((name) => [name, textOf(name, comments[name] ?? "")]));
}

function textOf(name: Reason, comment: string): ReasonText {
  const parts = FORM.exec(comment);
  assert(parts !== null, `errors.proto says what ${name} means`);
  const [, status = "", says = "", client = ""] = parts;
  return { status, says, client };
}
