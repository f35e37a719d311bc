/**
 * The rules of `auth.subjects`. They give roles to the tokens of issuers that cannot add a claim,
 * such as Kubernetes, SPIRE and GitHub Actions.
 */

import { z } from "zod";
import { SUBJECT, withKeyspaces } from "../../../common/tls/identity.ts";

const RULES_MAX = 256;
const RULE_ROLES = ["reader", "node", "operator", "admin"] as const;

/** In a rule's node id, `{*}` is what the star matched, and `{/a/b}` is a claim's JSON pointer. */
export const PLACEHOLDER: RegExp = /\{(\*|\/[^{}]+)\}/g;
export const NODE_ID: RegExp = /^[\w.-]{1,64}$/;

export interface SubjectRule {
  /** A token's `sub`. One `*` stands for any text that is not empty. */
  readonly subject: string;
  readonly role: (typeof RULE_ROLES)[number];
  readonly keyspaces?: readonly string[] | undefined;
  /** The only storage node that the subject may act as. It may contain placeholders. */
  readonly nodeId?: string | undefined;
}

const ruleSchema: z.ZodType<SubjectRule> = z
  .strictObject({
    subject: z
      .string()
      .regex(SUBJECT, "must be 1 to 255 printable characters")
      .refine((text) => text.split("*").length <= 2, "must have at most one *"),
    role: z.enum(RULE_ROLES),
    keyspaces: z.array(z.string()).optional(),
    nodeId: z.string().max(255).optional(),
  })
  .superRefine((rule, context) => {
    const scoped = withKeyspaces(rule.role, rule.subject, rule.keyspaces);
    if (!scoped.ok)
      context.addIssue({ code: "custom", path: ["keyspaces"], message: scoped.error });
    const message = nodeIdProblem(rule);
    if (message !== undefined) context.addIssue({ code: "custom", path: ["nodeId"], message });
  });

export const subjectsSchema: z.ZodType<readonly SubjectRule[]> = z.array(ruleSchema).max(RULES_MAX);

function nodeIdProblem({ nodeId, role, subject }: SubjectRule): string | undefined {
  if (role !== "node") {
    return nodeId === undefined ? undefined : "must be left out unless the role is node";
  }
  if (nodeId === undefined) return "the role node needs the id that the subject may act as";
  if (nodeId.includes("{*}") && !subject.includes("*")) {
    return "must be without {*} unless the subject has a *";
  }
  const isValid = NODE_ID.test(nodeId.replaceAll(PLACEHOLDER, "x"));
  return isValid ? undefined : "must be a node id, in which {*} or {/CLAIM} may stand";
}
