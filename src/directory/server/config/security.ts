// The `tls` and `auth` sections of the configuration, which servers and routers share. They name
// files; server/transport/auth reads them.
import { z } from "zod";
import { failed, ok, type Result } from "../../../common/base/result.ts";
import { type SubjectRule, subjectsSchema } from "./subjects.ts";
import { TLS_MODES, type TlsMode } from "../../../common/tls/mode.ts";

export interface TlsSection {
  readonly ca?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
  readonly mode?: TlsMode | undefined;
}

export interface AuthSection {
  /** A file, or an HTTPS URL. */
  readonly keySet?: string | undefined;
  readonly keySetCa?: string | undefined;
  readonly keySetToken?: string | undefined;
  readonly issuer?: string | undefined;
  readonly audience?: string | undefined;
  readonly revoked?: string | undefined;
  readonly subjects?: readonly SubjectRule[] | undefined;
}

/** With these, every port has TLS, and every call over TLS needs a role. */
export interface SecuritySettings {
  readonly tls: TlsSection & { readonly ca: string; readonly cert: string; readonly key: string };
  readonly auth: AuthSection & { readonly audience: string };
}

export const MODE_UNUSED =
  "tls.mode: has no effect, and TLS is off; give tls.ca, tls.cert and tls.key";

const text = z.string().min(1).optional();

export const tlsSchema: z.ZodType<TlsSection> = z.strictObject({
  ca: text,
  cert: text,
  key: text,
  mode: z.enum(TLS_MODES).optional(),
});

export const authSchema: z.ZodType<AuthSection> = z.strictObject({
  keySet: text,
  keySetCa: text,
  keySetToken: text,
  issuer: text,
  audience: text,
  revoked: text,
  subjects: subjectsSchema.optional(),
});

export function isKeySetUrl(keySet: string): boolean {
  return /^https?:\/\//i.test(keySet);
}

function keySetProblemOf({ keySet = "", keySetCa, keySetToken }: AuthSection): string | undefined {
  if (!isKeySetUrl(keySet)) {
    const isUnused = (keySetCa ?? keySetToken) !== undefined;
    return isUnused
      ? "must be a URL; auth.keySetCa and auth.keySetToken apply to no file"
      : undefined;
  }
  const url = URL.parse(keySet);
  if (url?.protocol !== "https:") return "must be a file or a valid URL that begins with https://";
  const hasLogin = url.username !== "" || url.password !== "";
  return hasLogin ? "must not hold a user or a password; give auth.keySetToken" : undefined;
}

/** Undefined: security is off. A partial section is an error, never a reason to run without TLS. */
export function securityOf(
  tls: TlsSection,
  auth: AuthSection,
): Result<SecuritySettings | undefined, readonly string[]> {
  const { ca, cert, key } = tls;
  if ((auth.subjects?.length ?? 0) > 0 && auth.keySet === undefined) {
    return failed(["auth.keySet: must be given too; auth.subjects applies only to tokens"]);
  }
  const keySetProblem = keySetProblemOf(auth);
  if (keySetProblem !== undefined) return failed([`auth.keySet: ${keySetProblem}`]);
  if (ca !== undefined && cert !== undefined && key !== undefined) {
    return ok({
      tls: { ...tls, ca, cert, key },
      auth: { ...auth, audience: auth.audience ?? "cadastre" },
    });
  }
  const given: readonly unknown[] = Object.values({ ca, cert, key, ...auth });
  const isWanted = given.some((one) => one !== undefined);
  if (!isWanted) return ok(undefined);
  const missing = (["ca", "cert", "key"] as const).filter((name) => tls[name] === undefined);
  const names = missing.map((name) => `tls.${name}`).join(", ");
  return failed([`${names}: must be given too; TLS and auth need tls.ca, tls.cert and tls.key`]);
}
