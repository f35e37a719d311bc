/**
 * Whom an operation id belongs to when a program of the cluster sends it (decision 0067). That
 * depends on where the id comes from:
 *
 *   - An id that the library has generated belongs to the program, which may renew its token.
 *   - An id that a caller has chosen belongs to the request's credentials, as through a proxy.
 *   - The id of a nested write belongs to the caller of the handler that makes the write.
 */

import type { CheckedClaim } from "./claim.ts";
import {
  digestOf,
  FOR_PARENT,
  isLibraryId,
  LIBRARY,
  NO_CREDENTIALS,
  OUTSIDE,
  parentIn,
} from "./operation.ts";
import type { RunningHandler } from "./running-handler.ts";

/** The origin of an id that a caller has chosen, although it looks like one of the library's. */
const CHOSEN = "chosen";
const A_PROGRAM = digestOf(LIBRARY);

/**
 * The claim's `idOrigin`. `given` is the id that the application has passed, if any. `parent` is
 * the handler that has started the call, if that is a write.
 */
export function idOriginOf(
  given: string | undefined,
  parent: RunningHandler | undefined,
): string | undefined {
  const context = parent?.contexts?.[0];
  if (context === undefined || given?.startsWith(context.operationId) === false)
    return given !== undefined && isLibraryId(given) ? CHOSEN : undefined;
  const { caller = LIBRARY } = context;
  return caller.startsWith(OUTSIDE) ? digestOf(caller) : (parentIn(caller) ?? A_PROGRAM);
}

/** The caller to record for a program's request. `credentials` is their digest. */
export function programCaller(
  { idOrigin, operationId = "" }: Partial<Pick<CheckedClaim, "idOrigin" | "operationId">>,
  credentials: string,
): string {
  if (idOrigin !== undefined && idOrigin !== CHOSEN)
    return `${FOR_PARENT}${idOrigin}-${credentials}`;
  const isChosen = idOrigin === CHOSEN || (operationId !== "" && !isLibraryId(operationId));
  return (isChosen && credentials !== NO_CREDENTIALS ? OUTSIDE : LIBRARY) + credentials;
}

/** The caller to record for `node.run`, which sees no credentials. undefined: it may be anybody. */
export function runCaller(claim: CheckedClaim): string | undefined {
  return claim.idOrigin === undefined ? undefined : programCaller(claim, NO_CREDENTIALS);
}
