/**
 * The directory's answers as a router hands them on: refusals are values again, and headers name no
 * server, because clients learn from them at which address which server is.
 */

import type { ServerId } from "../base/brands.ts";
import { failed, ok, type Result } from "../base/result.ts";
import { CoordinationError } from "../client/errors.ts";
import type { Header, Refusal } from "../wire/api.ts";

export function relayedHeader(header: Header): Header {
  return { ...header, serverId: 0 as ServerId, leaderServerId: undefined };
}

export async function relayedAnswer<Answer extends { readonly header: Header }>(
  call: Promise<Answer>,
): Promise<Result<Answer, Refusal>> {
  try {
    const answer = await call;
    return ok({ ...answer, header: relayedHeader(answer.header) });
  } catch (error) {
    if (!(error instanceof CoordinationError)) throw error;
    return failed(error.refusal);
  }
}
