/**
 * A server's revocation list, for the processes that check certificates on ports of their own
 * (proto/cadastre/admin/v1/cluster.proto).
 */

import { NAME_CHARS_MAX } from "../../limits.ts";
import { list, message } from "../../protobuf/messages.ts";
import { text } from "../../protobuf/scalars.ts";
import { type Rpc, unary } from "../../rpc.ts";
import { header, type HeaderAnswer } from "../common.ts";

export const KNOWN_DIGESTS_MAX = 16;
const ENTRY_CHARS_MAX = 1_024;

export interface GetRevocationsRequest {
  readonly knownDigests: readonly string[];
}

export interface RevocationsAnswer extends HeaderAnswer {
  readonly digest: string;
  /** Empty if the request knows the digest. */
  readonly entries: readonly string[];
}

const digest = text({ min: 1, max: NAME_CHARS_MAX });

export const getRevocations: Rpc<"cluster", GetRevocationsRequest, RevocationsAnswer> = unary(
  "cluster",
  "GetRevocations",
  {
    role: "reader",
    scope: () => ({ keyspaces: [] }),
    retry: "read",
    group: "any",
    onSplit: "unaffected",
    ignoresLag: true,
    request: message({ knownDigests: list(digest, { max: KNOWN_DIGESTS_MAX }) }),
    answer: message({ header, digest, entries: list(text({ max: ENTRY_CHARS_MAX })) }),
  },
);
