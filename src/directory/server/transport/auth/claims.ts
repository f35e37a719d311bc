/**
 * The identity of a verified token. Its role is in the claim `cadastre_role`, or else comes from
 * the first rule of `auth.subjects` that matches its subject. No error quotes a claim.
 */

import { failed, ok, type Result } from "../../../../common/base/result.ts";
import {
  type Identity,
  type Role,
  SUBJECT,
  withKeyspaces,
} from "../../../../common/tls/identity.ts";
import { NODE_ID, PLACEHOLDER, type SubjectRule } from "../../config/subjects.ts";

type Claims = Readonly<Record<string, unknown>>;

/** Each role may do what the later ones may, except that an operator cannot act as a node. */
const WIDEST_FIRST: readonly Role[] = ["admin", "operator", "node", "reader", "router", "peer"];

export function claimsToIdentity(
  claims: Claims,
  rules: readonly SubjectRule[],
): Result<Identity, string> {
  const { sub } = claims;
  if (typeof sub !== "string" || !SUBJECT.test(sub)) {
    return failed("sub must be 1 to 255 printable characters");
  }
  // A provider's list of roles also holds those of other applications.
  const roles = [claims["cadastre_role"]].flat();
  const role = WIDEST_FIRST.find((one) => roles.includes(one));
  if (role === "operator" && roles.includes("node")) {
    return failed("cadastre_role has both node and operator; give one of them");
  }
  if (role !== undefined) return withKeyspaces(role, sub, claims["cadastre_keyspaces"]);
  for (const rule of rules) {
    const starred = match(rule.subject, sub);
    if (starred !== undefined) return byRule(rule, { claims, sub, starred });
  }
  return failed("a known role must be in cadastre_role, or a rule of auth.subjects must match sub");
}

/** Returns the text that the star stands for, or undefined if the subject does not match. */
function match(pattern: string, subject: string): string | undefined {
  const [start = "", end] = pattern.split("*");
  if (end === undefined) return pattern === subject ? "" : undefined;
  const fits =
    subject.length >= pattern.length && subject.startsWith(start) && subject.endsWith(end);
  return fits ? subject.slice(start.length, subject.length - end.length) : undefined;
}

function byRule(
  rule: SubjectRule,
  { claims, sub, starred }: { claims: Claims; sub: string; starred: string },
): Result<Identity, string> {
  const own = withKeyspaces(rule.role, sub, claims["cadastre_keyspaces"]);
  if (!own.ok) return own;
  const claimed = own.value.keyspaces;
  const keyspaces = rule.keyspaces?.filter((one) => claimed?.includes(one) ?? true) ?? claimed;
  if (keyspaces?.length === 0) return failed("auth.subjects allows none of cadastre_keyspaces");
  if (rule.nodeId === undefined) return ok({ ...own.value, keyspaces });
  // A placeholder without a value stays in the text, which is then no node id.
  const name = rule.nodeId.replaceAll(PLACEHOLDER, (whole, source: string) =>
    source === "*" ? starred : (textAt(claims, source) ?? whole),
  );
  if (NODE_ID.test(name)) return ok({ role: rule.role, name, keyspaces, subject: sub });
  return failed("its claims give no valid node id; check nodeId in auth.subjects");
}

/** Follows a JSON pointer (RFC 6901) to a text that is not empty. */
function textAt(claims: Claims, pointer: string): string | undefined {
  let value: unknown = claims;
  for (const step of pointer.split("/").slice(1)) {
    const key = step.replaceAll("~1", "/").replaceAll("~0", "~");
    if (typeof value !== "object" || value === null || !Object.hasOwn(value, key)) return undefined;
    value = (value as Claims)[key];
  }
  return typeof value === "string" && value !== "" ? value : undefined;
}
