// Calls that a verb makes after the cluster has committed its change. A client's error speaks of
// one call, so by itself it would tell the operator that the whole command has changed nothing.
import { EXIT } from "../../common/wire/errors.ts";
import type { CliContext } from "../context.ts";
import { CliError, EXIT_BUG, failureOf } from "./failure.ts";

/** Each attempt retries for the whole `--timeout`, so together they outlast an election. */
const POLL_ATTEMPTS = 5;

/** `done` says what has been committed. If the call fails, the error begins with it. */
export async function afterChange<T>(done: string, call: Promise<T>): Promise<T> {
  try {
    return await call;
  } catch (error) {
    throw failedAfter(done, error);
  }
}

/** Keeps the reason and the exit code. An error that admits a change is returned as it is. */
export function failedAfter(done: string, error: unknown): unknown {
  const { exit, message, outcome, reason, remedy } = failureOf(error);
  if (outcome !== "notApplied" || exit === EXIT_BUG) return error;
  return new CliError({
    message: `${done}, but a later call failed: ${ofOneCall(message)}`,
    ...(remedy !== undefined && { remedy: "check the current state before you repeat it" }),
    exit,
    reason,
    cause: error,
  });
}

/** Rewords a client's error for a command whose earlier calls have changed something. */
export function ofOneCall(message: string): string {
  return message.replaceAll("nothing was changed", "that call had no effect");
}

/** Reads the progress of work that goes on in the cluster, and rides out a short outage. */
export async function poll<T>(
  context: Pick<CliContext, "note">,
  done: string,
  read: () => Promise<T>,
): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await read();
    } catch (error) {
      const isPassing = failureOf(error).exit === EXIT.unavailable;
      if (!isPassing || attempt === POLL_ATTEMPTS) throw failedAfter(done, error);
      if (attempt === 1) context.note(`No answer from the cluster, but ${done}. Still waiting.`);
    }
  }
}
