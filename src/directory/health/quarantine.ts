/**
 * The words for a quarantined server (law 30). Its own message ends with advice that cannot take
 * the rest of the cluster into account, so the list of problems keeps only the cause from it.
 */

import { QUARANTINED } from "../../common/base/verdict.ts";
import type { Finding } from "./problems.ts";

/** Every release has these words in that advice, which follows the last colon before them. */
const ADVICE_MARK = `this server ${QUARANTINED}`;

export const RECOVERY_REMEDY: string =
  "start the missing servers on their own volumes; only if a majority of those is lost for good, " +
  "run `cadastre cluster recover`";

/** The cause in an inactive server's message. Undefined if the server is not quarantined. */
export function quarantineIn(message: string | undefined): string | undefined {
  const markAt = message?.lastIndexOf(ADVICE_MARK) ?? -1;
  if (message === undefined || markAt === -1) return undefined;
  return message.slice(0, message.lastIndexOf(": ", markAt));
}

export function quarantineFinding(subject: string, cause: string): Finding {
  const remedy =
    "check that it has its own volume, and not an older copy; if its data is lost or damaged, " +
    "keep the directory aside, start a server with a new id, an empty directory and " +
    "cluster.join (with TLS, also a certificate for that id), and run `cadastre cluster replace`";
  const summary = `server ${subject} ${QUARANTINED}`;
  return { kind: "serverDown", subject, summary, cause, remedy };
}
