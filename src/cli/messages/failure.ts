// What the CLI says when it fails: one line with cause and remedy, an exit code of the one table
// (wire/errors.ts), and with `-o json` an object on stderr. Verbs throw CliError for what they
// find themselves; refusals of the directory keep their own reason.
import { printableLine } from "../../common/base/text/printable.ts";
import { type TlsFailure, tlsFailureIn } from "../../common/tls/failure-words.ts";
import { EXIT, isReason, reasonRow } from "../../common/wire/errors.ts";
import type { Attempt } from "../../library/client/errors.ts";

/** BSD's EX_SOFTWARE: a bug in this program, never a state of the world. */
export const EXIT_BUG = 70;

/** A failure that a verb explains itself. The message says the cause, the remedy what to do. */
export class CliError extends Error {
  override readonly name = "CliError";
  readonly exit: number;
  readonly reason: string;
  readonly remedy: string | undefined;

  constructor(args: {
    /** What happened, without a full stop: "no cluster is running in .cadastre". */
    readonly message: string;
    /** What to do now, an imperative sentence without a full stop. */
    readonly remedy?: string | undefined;
    /** One of EXIT; 1 when left out. */
    readonly exit?: number;
    /** For scripts; by default derived from the exit code. */
    readonly reason?: string;
    readonly cause?: unknown;
  }) {
    super(args.message, { cause: args.cause });
    this.exit = args.exit ?? EXIT.failed;
    this.reason = args.reason ?? reasonOfExit(this.exit);
    this.remedy = args.remedy;
  }
}

/** A mistake in the command line: exit 2. */
export function usageError(message: string, remedy?: string): CliError {
  return new CliError({ message, exit: EXIT.usage, ...(remedy === undefined ? {} : { remedy }) });
}

/** Everything that is printed of a failure. */
export interface Failure {
  readonly exit: number;
  readonly reason: string;
  readonly message: string;
  readonly remedy: string | undefined;
  /** "unknown": it may have been applied. */
  readonly outcome: "notApplied" | "unknown" | undefined;
}

/** Total over whatever was thrown. */
export function failureOf(error: unknown): Failure {
  if (error instanceof CliError) {
    const { exit, reason, message, remedy } = error;
    return { exit, reason, message, remedy, outcome: undefined };
  }
  if (error instanceof Error && error.name === "TlsError")
    return failureOf(usageError(error.message));
  return refusalOf(error) ?? bugOf(error);
}

/** One line, whatever line breaks the cause had: `cadastre: cause. Remedy.` */
export function failureLine(failure: Failure): string {
  const unknown = failure.outcome === "unknown" ? " (it may have been applied)" : "";
  const cause = `${failure.message}${unknown}`.replaceAll(/\s*\n\s*/g, "; ");
  const remedy = failure.remedy === undefined ? "" : ` ${sentence(capitalized(failure.remedy))}`;
  return printableLine(`cadastre: ${sentence(cause)}${remedy}`);
}

/** The stable form for scripts. */
export function failureJson(failure: Failure): string {
  return JSON.stringify({ error: failure });
}

/**
 * Whether a server has rejected the credential. The library retries with one that has expired or
 * is not valid yet, and so reports it as TRANSIENT.
 */
export function isDenial({
  reason,
  metadata,
}: {
  readonly reason: unknown;
  readonly metadata?: Readonly<Record<string, string>>;
}): boolean {
  const cause = metadata?.["cause"];
  if (reason === "TRANSIENT") return cause === "expired" || cause === "plaintext";
  return reason === "DENIED" && cause !== undefined;
}

/** A CoordinationError of client/, known by its shape so that local verbs load no client. */
function refusalOf(error: unknown): Failure | undefined {
  if (!(error instanceof Error) || !("refusal" in error)) return undefined;
  const { refusal } = error;
  if (typeof refusal !== "object" || refusal === null || !("reason" in refusal)) return undefined;
  const reason = isDenial(refusal) ? "DENIED" : refusal.reason;
  if (typeof reason !== "string" || !isReason(reason)) return undefined;
  const row = reasonRow(reason);
  const outcome = "outcome" in error && error.outcome === "unknown" ? "unknown" : row.outcome;
  const message = error.message === "" ? reason : error.message;
  const isUnanswered = reason === "TRANSIENT" && outcome !== "unknown";
  const tls = isUnanswered ? tlsFailureOfAll(error) : undefined;
  if (tls !== undefined) {
    const remedy = UNKNOWN_CA.test(message) ? CHECK_CA : `${tls.remedy}; ${TLS_SOURCES}`;
    const cause = `the TLS connection failed: ${tls.cause}`;
    return { exit: row.exit, reason, message: cause, remedy, outcome };
  }
  const usual = credentialRemedy(message) ?? REMEDIES[row.retry];
  const remedy = UNKNOWN_CA.test(message) ? CHECK_CA : usual;
  return { exit: row.exit, reason, message, remedy, outcome };
}

/** If TLS failed with every server that a call tried, that is its cause, and a retry is no use. */
function tlsFailureOfAll(error: Error): TlsFailure | undefined {
  const { attempts = [] } = error as { readonly attempts?: readonly Attempt[] };
  const byAddress = new Map<string, TlsFailure | undefined>();
  for (const { address, message } of attempts) {
    byAddress.set(address, byAddress.get(address) ?? tlsFailureIn(message, address));
  }
  const failures = [...byAddress.values()];
  return failures.includes(undefined) ? undefined : failures[0];
}

/** Names the flags, if a server's message says that the caller gave no credential. */
export function credentialRemedy(message: string): string | undefined {
  return /this port requires TLS;|no credential;/.test(message) ? TLS_SOURCES : undefined;
}

const TLS_SOURCES =
  "this command takes its TLS files from --credentials, or --tls-ca, --tls-cert and --tls-key, " +
  "or else from CADASTRE_CREDENTIALS, or CADASTRE_TLS_CA, CADASTRE_TLS_CERT and CADASTRE_TLS_KEY";

/** grpc-js passes the error of a handshake on only as text. */
const UNKNOWN_CA = /TLS handshake failed: (?:self.signed|unable to (?:get|verify))/;
const CHECK_CA = "check that the file of --tls-ca has the CA of the servers' certificates";

const REMEDIES = {
  never: undefined,
  afterBackoff: "try again in a moment",
  otherServer: "try again in a moment; `cadastre status` shows which servers answer",
  sameRequest: "check whether it was applied before you retry",
  refresh: "read the current state and try again",
} as const;

function bugOf(error: unknown): Failure {
  const message = error instanceof Error ? `${error.name}: ${error.message}` : String(error);
  return {
    exit: EXIT_BUG,
    reason: "INTERNAL",
    message: `unexpected failure: ${message}`,
    remedy: "set CADASTRE_DEBUG=1 to see the stack trace",
    outcome: undefined,
  };
}

function reasonOfExit(exit: number): string {
  return REASON_OF_EXIT[exit] ?? "FAILED";
}

/** One that only this program gives; its message says all that there is to say. */
export function isOwnReason(text: string): boolean {
  return !isReason(text) && Object.values(REASON_OF_EXIT).includes(text);
}

const REASON_OF_EXIT: Readonly<Record<number, string>> = {
  [EXIT.failed]: "FAILED",
  [EXIT.usage]: "INVALID",
  [EXIT.notFound]: "NOT_FOUND",
  [EXIT.conflict]: "CONFLICT",
  [EXIT.unavailable]: "TRANSIENT",
  [EXIT.denied]: "DENIED",
  [EXIT.unhealthy]: "UNHEALTHY",
};

function sentence(text: string): string {
  return /[.!?]$/.test(text) ? text : `${text}.`;
}

function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
