/**
 * An error as it may be written to a log or to standard error.
 */

import { withoutPasswords } from "../../common/base/text/passwords.ts";
import { StrayWrite } from "../replication/handlers.ts";

/** Leaves out the passwords of URLs, and the key that a stray write quotes. */
export function shownError(error: Error): Error {
  if (!(error instanceof StrayWrite)) return withoutPasswords(error);
  return new StrayWrite(error.message.replace(/key 0x\w*/, "a key"));
}
