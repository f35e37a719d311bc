// The credentials of a command: --credentials, --tls-ca, --tls-cert, --tls-key and --token-file, or
// else their variables. The files are checked before anything is sent, so that a mistake is
// reported at once.
import path from "node:path";
import { expandHome, variableOf } from "../../directory/server/config/expand.ts";
import { expiryMsOf, periodOf } from "../../common/tls/chain.ts";
import type { TlsOptions } from "../../common/tls/tls-files.ts";
import { EXIT } from "../../common/wire/errors.ts";
import type { CliContext } from "../context.ts";
import { CliError, usageError } from "../messages/failure.ts";
import { numberOf, parseJson } from "../json-fields.ts";
import { TLS_MODES } from "../../common/tls/mode.ts";

/** A command may read its options several times. */
const WARNED = new WeakSet<object>();

/** Undefined if no credential option is given: the command then connects without TLS. */
export function tlsOptionsOf({ options, env, cwd, stderr }: CliContext): TlsOptions | undefined {
  const fileOf = (flag: string | undefined, variable: string): string | undefined => {
    const given = flag ?? variableOf(env, variable);
    if (given === undefined) return undefined;
    const expanded = expandHome(given, env);
    return path.resolve(cwd, expanded.ok ? expanded.value : given);
  };
  const whole = fileOf(undefined, "CADASTRE_CREDENTIALS");
  const partOf = (flag: string | undefined, variable: string): string | undefined =>
    fileOf(flag ?? options.credentials, variable) ?? whole;
  const ca = partOf(options.tlsCa, "CADASTRE_TLS_CA");
  const cert = partOf(options.tlsCert, "CADASTRE_TLS_CERT");
  const key = partOf(options.tlsKey, "CADASTRE_TLS_KEY");
  const tokenFile = fileOf(options.tokenFile, "CADASTRE_TOKEN_FILE");
  if ((cert === undefined) !== (key === undefined)) {
    throw usageError("--tls-cert and --tls-key belong together", "give both");
  }
  const givenMode = options.tlsMode ?? variableOf(env, "CADASTRE_TLS_MODE");
  const mode = TLS_MODES.find((one) => one === givenMode);
  if (mode !== givenMode) {
    const source = options.tlsMode === undefined ? "CADASTRE_TLS_MODE" : "--tls-mode";
    throw usageError(`${source} is not a TLS mode`, `give one of ${TLS_MODES.join(", ")}`);
  }
  if (ca !== undefined) return { ca, cert, key, tokenFile, mode };
  if (cert !== undefined || tokenFile !== undefined) {
    throw usageError("a certificate or token is only sent over TLS", "give --tls-ca too");
  }
  if (mode !== undefined && !WARNED.has(stderr)) {
    WARNED.add(stderr);
    stderr.write("warning: TLS is off, because its mode has no effect without a certificate\n");
  }
  return undefined;
}

/** Throws a TlsError for a file that cannot be used, and exits 6 for an expired credential. */
export async function checkCredentials(tls: TlsOptions): Promise<void> {
  const { ownPath, TlsFiles } = await import("../../common/tls/tls-files.ts");
  const { readTextSync, tokenIn } = await import("../../common/tls/read-text.ts");
  const { current } = new TlsFiles(tls);
  if (tls.tokenFile !== undefined) {
    checkExpiry(tls.tokenFile, tokenExpiryMs(tokenIn(readTextSync(tls.tokenFile), tls.tokenFile)));
  } else if (current.certificate !== undefined) {
    checkExpiry(tls.cert ?? "", expiryMsOf(current.certificate));
    checkExpiry(`an issuer of ${tls.cert}`, periodOf(ownPath(current, Date.now())).expiryMs);
  }
}

function checkExpiry(file: string, expiryMs: number): void {
  if (!(expiryMs >= 0 && expiryMs < Date.now())) return;
  const message = `${file} expired at ${new Date(expiryMs).toISOString()}`;
  throw new CliError({ message, remedy: "renew it", exit: EXIT.denied });
}

/** NaN if the token does not say. The server decides whether it is valid. */
function tokenExpiryMs(token: string): number {
  const claims = Buffer.from(token.split(".")[1] ?? "", "base64url").toString();
  return (numberOf(parseJson(claims), "exp") ?? Number.NaN) * 1_000;
}
