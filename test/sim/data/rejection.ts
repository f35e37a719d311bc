/** Tells the errors that faults and races explain from those that are bugs. */

import { CoordinationError } from "../../../src/library/client/errors.ts";

/** Resolves with the cluster's rejection, or with undefined if the call succeeded. */
export async function rejectionOf(call: Promise<unknown>): Promise<CoordinationError | undefined> {
  try {
    await call;
    return undefined;
  } catch (error) {
    if (!(error instanceof CoordinationError) || error.reason === "INTERNAL") throw error;
    return error;
  }
}
