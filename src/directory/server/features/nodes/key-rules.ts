/**
 * Keeps storage nodes that share no key rule from running together (decision 0084). This file asks
 * the shards for sessions, and the root itself checks for nodes that are too new to have one.
 */

import { rulesText } from "../../../../common/base/key-rules.ts";
import { failed, ok } from "../../../../common/base/result.ts";
import type { Owner, Refusal, RegisterRequest } from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { refusal } from "../../../../common/wire/refusal.ts";
import {
  claimsOf,
  isArriving,
  keyRulesOf,
  type KeyRulesTaken,
  rivalsOf,
  statedRevision,
} from "../../../machine/root/registry/key-rules.ts";
import type { KeyRuleClaim, KeyRules } from "../../../machine/root/registry/register-node.ts";
import { nodeProfile } from "../../../machine/root/state.ts";
import { surveyShards } from "../../calls/every-shard.ts";
import type { Answered } from "../../peers/methods.ts";
import type { Serving } from "../serving.ts";
import { SESSION_TIMES } from "./exclusive-address.ts";

const RETRY_MS = 500;

interface Rival extends KeyRulesTaken {
  /** How long its session lasts without a renewal. */
  readonly remainingMs?: number;
}

/** What to add to a registration, unless a rival has a session. Read the root first. */
export async function registeredKeyRules(
  groups: Serving,
  { keyRules: rules = [], keyspaces = [], nodeId }: RegisterRequest,
  context: CallContext,
): Answered<KeyRuleClaim | undefined> {
  if (rules.length === 0) return ok(undefined);
  const [keyspace, other] = keyspaces;
  if (keyspace === undefined || other !== undefined) {
    const message = "key rules belong to one keyspace; name exactly one in keyspaces";
    return failed(refusal("INVALID", message, { field: "key_rules" }));
  }
  return await checkRivals(groups, nodeId, { keyspace, rules }, context);
}

/** Fails if a rival has a session. Read the root first. */
export async function checkRivals(
  groups: Serving,
  nodeId: string,
  { keyspace, rules }: KeyRules,
  context: CallContext,
): Answered<KeyRuleClaim> {
  const { rootState } = groups;
  const claim = { keyspace, rules, checkedRevision: rootState.revision };
  if (rules.length === 0) return ok(claim);
  const running = await withSession(groups, rivalsOf(rootState, nodeId, claim), context);
  if (!running.ok) return running;
  const staying = running.value.find((one) => !nodeProfile(rootState, one.nodeId).isLeaving);
  if (staying !== undefined) return failed(refuseKeyRules(claim, staying));
  // A leaving node renews its session too. Without the session's time, the caller keeps waiting.
  const [leaving] = running.value;
  return leaving ? failed(refuseKeyRules(claim, { ...leaving, remainingMs: 0 })) : ok(claim);
}

/** A caller that sees `remainingMs` rise between two attempts knows that the rival is running. */
export function refuseKeyRules(own: KeyRules, rival: Rival): Refusal {
  const { nodeId: subject, remainingMs = 0 } = rival;
  const remedy =
    "correct the rule, or replace one in two deploys: give every node both rules, and then " +
    "remove the old one";
  return refusal("ALREADY_EXISTS", `${conflictText(own, rival)}; ${remedy}`, {
    metadata: { cause: "keyRules", subject, session_remaining_ms: String(remainingMs) },
    field: "key_rules",
    retryAfterMs: RETRY_MS,
  });
}

/**
 * A node that was frozen or cut off has lost its session, so a rival may have registered meanwhile.
 * While that rival runs, the node must stop instead of opening a new session.
 */
export async function refuseDisplaced(
  groups: Serving,
  owner: Owner,
  context: CallContext,
): Promise<Refusal | undefined> {
  const registered = keyRulesOf(groups.rootState).get(owner.nodeId);
  const claimed = claimsOf(groups.rootState, owner.nodeId);
  for (const own of registered === undefined ? claimed : [registered, ...claimed]) {
    const refused = await refuseDisplacedRules(groups, owner, own, context);
    if (refused !== undefined) return refused;
  }
  return undefined;
}

async function refuseDisplacedRules(
  groups: Serving,
  { incarnation, nodeId }: Owner,
  own: KeyRules,
  context: CallContext,
): Promise<Refusal | undefined> {
  const { rootState } = groups;
  const rivals = rivalsOf(rootState, nodeId, own);
  const running = await withSession(groups, rivals, context);
  if (!running.ok) return running.error;
  const revisionOf = (id: string): number => statedRevision(groups.rootState, id, own.keyspace);
  const isNewer = (id: string): boolean =>
    revisionOf(id) > revisionOf(nodeId) && isArriving(groups.rootState, id);
  const rival = running.value[0] ?? rivals.find((one) => isNewer(one.nodeId));
  if (rival === undefined) return undefined;
  const message =
    `${conflictText(own, rival)}; that node began to serve while this one had no session, ` +
    "so restart one of them with the other's rule";
  const metadata = { node_id: nodeId, incarnation: String(incarnation) };
  return refusal("STALE_INCARNATION", message, { metadata, field: "owner.incarnation" });
}

/** A node has a session in every shard, so the answer of any one is enough (law 41). */
async function withSession(
  groups: Serving,
  rivals: readonly KeyRulesTaken[],
  context: CallContext,
): Answered<readonly Rival[]> {
  if (rivals.length === 0) return ok([]);
  const question = rivals.map(({ nodeId }) => nodeId);
  const asked = { query: SESSION_TIMES, question, allowPartial: true };
  const survey = await surveyShards(groups, asked, context);
  if (!survey.ok) return survey;
  const timed = rivals.map((rival, at) => {
    const remainingMs = Math.max(0, ...survey.value.parts.map((part) => part[at] ?? 0));
    return { ...rival, remainingMs };
  });
  return ok(timed.filter(({ remainingMs }) => remainingMs > 0));
}

function conflictText({ keyspace, rules }: KeyRules, rival: KeyRulesTaken): string {
  return (
    `node ${rival.nodeId} reads the keys of keyspace ${keyspace} from ${rulesText(rival.rules)} ` +
    `and this node from ${rulesText(rules)}, so one key could be served on both`
  );
}
