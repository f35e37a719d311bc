/**
 * `node.run` and `node.runAll` inside a handler. Such a run is a nested write unless it is
 * read-only or has an operation id, and it is in the handler's call chain if the handler awaits it.
 */

import type { Result } from "../../common/base/result.ts";
import type { Refusal } from "../../common/wire/api.ts";
import { callInChain, isInChain } from "../request/call-chain.ts";
import { checkClaims, type Claim, keyToHeader } from "../request/claim.ts";
import { isWithdrawable, RunningHandler } from "../request/running-handler.ts";
import type { RunOptions } from "../request/context.ts";

type Start<T> = (
  claims: readonly Claim[],
  parent: RunningHandler | undefined,
) => Promise<Result<T, Refusal>>;

/** Calls `start` with the claims that the run is to use. Outside a handler, they are as given. */
export function asNestedRun<T>(
  given: readonly Claim[],
  { readOnly, scope = "" }: Pick<RunOptions, "readOnly" | "scope">,
  start: Start<T>,
): Promise<Result<T, Refusal>> {
  const parent = RunningHandler.current();
  const checked = parent && checkClaims(given);
  if (parent === undefined || checked?.ok !== true) return start(given, undefined);
  const [first, ...others] = checked.value;
  const keys = checked.value.map(({ key, keyspace }) => `${keyspace}/${keyToHeader(key)}`);
  const isWrite = readOnly !== true && first.operationId === undefined;
  const write = isWrite ? parent.startWrite(JSON.stringify([keys, scope])) : undefined;
  const ids = write && { operationId: write.operationId, operationAgeMs: write.operationAgeMs };
  const run = async (chainOf?: () => string): Promise<Result<T, Refusal>> => {
    const callChain = chainOf?.() ?? first.callChain;
    const result = await start([{ ...first, ...ids, callChain }, ...others], parent);
    if (!result.ok && isWithdrawable(result.error.reason)) write?.withdraw();
    return result;
  };
  return isInChain(parent) ? callInChain(parent, run) : run();
}
