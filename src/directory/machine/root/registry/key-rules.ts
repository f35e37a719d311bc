/**
 * The key rules that storage nodes have stated (decision 0084), in their registration or in a later
 * claim. Two nodes of a keyspace are rivals if they share no rule. The server that proposes the
 * rules has asked the shards whether their rivals have sessions. The root checks for those that are
 * too new for that answer, so that of two rivals that start at the same moment exactly one wins.
 */

import type { Incarnation, Revision } from "../../../../common/base/brands.ts";
import { FLEET_AWARE_VERSION } from "../../../../common/base/cluster-version.ts";
import { brandedUint, list, struct, text } from "../../../../common/base/codec.ts";
import {
  compareStrings,
  type OrderedMap,
  stringMap,
} from "../../../../common/base/collections/ordered-map.ts";
import { ruleSetId } from "../../../../common/base/key-rules.ts";
import { mapTable, perState, type Table } from "../../common/snapshot/table.ts";
import { nodeProfile, type RootState } from "../state.ts";
import { registrationBytes } from "../stored-nodes.ts";
import { isStarting } from "./address-claims.ts";
import type { KeyRuleClaim, KeyRules } from "./register-node.ts";
import { GROWTH_VERSION } from "../../common/versions.ts";

/**
 * Replaces the rules that a registered process has claimed for one keyspace. Without rules, it
 * withdraws them. From cluster version 9.
 */
export interface ClaimKeyRules extends KeyRuleClaim {
  readonly kind: "claimKeyRules";
  readonly nodeId: string;
  readonly incarnation: Incarnation;
}

export interface KeyRulesTaken {
  readonly kind: "keyRulesTaken";
  /** The rival, and its rules. */
  readonly nodeId: string;
  readonly rules: readonly string[];
}

interface ClaimedRules extends KeyRules {
  readonly nodeId: string;
  /** Of the entry that claimed them. */
  readonly revision: Revision;
}

interface RuleSet {
  readonly rules: readonly string[];
  /** By the node's id if it has registered them, and by {@link claimKey} if it has claimed them. */
  readonly holders: Map<string, KeyRulesTaken>;
}

/** The registered rules, by node id. Change it only through {@link putKeyRules}. */
export const keyRulesOf: (state: RootState) => OrderedMap<string, KeyRules> = perState(() =>
  stringMap<KeyRules>(),
);

/** By {@link claimKey}. */
const claimedRulesOf = perState(() => stringMap<ClaimedRules>());

/** By keyspace and rule set, so that a registration does not visit the nodes that agree with it. */
const ruleSetsOf = perState(() => new Map<string, Map<string, RuleSet>>());

export const keyRulesTable: Table<RootState> = mapTable({
  tag: 222,
  version: GROWTH_VERSION,
  map: (state: RootState) => keyRulesOf(state),
  key: text,
  value: struct<KeyRules>({ keyspace: text, rules: list(text) }),
  loaded(state, nodeId, keyRules) {
    state.registryBytes += registrationBytes({ keyRules });
    addToIndex(state, nodeId, { ...keyRules, nodeId });
    return state.nodes.has(nodeId) ? undefined : "a node is missing";
  },
});

export const claimedRulesTable: Table<RootState> = mapTable({
  tag: 223,
  version: FLEET_AWARE_VERSION,
  map: (state: RootState) => claimedRulesOf(state),
  key: ({ keyspace, nodeId }: ClaimedRules) => claimKey(nodeId, keyspace),
  value: struct<ClaimedRules>({
    nodeId: text,
    keyspace: text,
    rules: list(text),
    revision: brandedUint<Revision>(),
  }),
  loaded(state, key, claimed) {
    state.registryBytes += claimBytes(claimed);
    addToIndex(state, key, claimed);
    return state.nodes.has(claimed.nodeId) ? undefined : "a node is missing";
  },
});

/** Replaces or removes all of the node's rules, its claims too. The caller counts their bytes. */
export function putKeyRules(state: RootState, nodeId: string, stated: KeyRules | undefined): void {
  for (const { keyspace } of claimsOf(state, nodeId)) dropClaim(state, nodeId, keyspace);
  const before = keyRulesOf(state).get(nodeId);
  if (before !== undefined) removeFromIndex(state, nodeId, before);
  if (stated === undefined) return void keyRulesOf(state).delete(nodeId);
  keyRulesOf(state).set(nodeId, { keyspace: stated.keyspace, rules: stated.rules });
  addToIndex(state, nodeId, { ...stated, nodeId });
}

/** The caller counts the bytes. */
export function putClaim(state: RootState, { keyspace, nodeId, rules }: ClaimKeyRules): void {
  dropClaim(state, nodeId, keyspace);
  if (rules.length === 0) return;
  const claimed = { nodeId, keyspace, rules, revision: state.revision };
  claimedRulesOf(state).set(claimKey(nodeId, keyspace), claimed);
  addToIndex(state, claimKey(nodeId, keyspace), claimed);
}

/** What the node has claimed since its registration, in the order of the keyspaces' names. */
export function claimsOf(state: RootState, nodeId: string): KeyRules[] {
  const claims: KeyRules[] = [];
  for (const [, claimed] of claimedRulesOf(state).entriesFrom(claimKey(nodeId, ""))) {
    if (claimed.nodeId !== nodeId) break;
    claims.push(claimed);
  }
  return claims;
}

/** How much the claim adds to the registry. It is negative if the claim replaces a larger one. */
export function claimGrowth(state: RootState, claim: ClaimKeyRules): number {
  const before = claimedRulesOf(state).get(claimKey(claim.nodeId, claim.keyspace));
  return claimBytes(claim) - (before === undefined ? 0 : claimBytes(before));
}

export function claimBytes(keyRules: KeyRules): number {
  if (keyRules.rules.length === 0) return 0;
  return registrationBytes({ keyspaces: [keyRules.keyspace], keyRules });
}

/** The other nodes that share none of these rules, dead ones included, ordered by id. */
export function rivalsOf(state: RootState, self: string, own: KeyRules): KeyRulesTaken[] {
  return [...(ruleSetsOf(state).get(own.keyspace)?.values() ?? [])]
    .filter(({ rules }) => !rules.some((rule) => own.rules.includes(rule)))
    .flatMap(({ holders }) => [...holders].filter(([, { nodeId }]) => nodeId !== self))
    .toSorted(([one], [other]) => compareStrings(one, other))
    .map(([, rival]) => rival);
}

/** A rival that may be running, although the proposer of this claim found no session of it. */
export function startingRival(
  state: RootState,
  self: string,
  claim: KeyRuleClaim,
): KeyRulesTaken | undefined {
  return rivalsOf(state, self, claim).find(({ nodeId }) => {
    if (statedRevision(state, nodeId, claim.keyspace) > claim.checkedRevision) return true;
    return isArriving(state, nodeId);
  });
}

/** The revision at which the node last stated rules for the keyspace. */
export function statedRevision(state: RootState, nodeId: string, keyspace: string): number {
  const claimed = claimedRulesOf(state).get(claimKey(nodeId, keyspace));
  return claimed?.revision ?? state.nodes.get(nodeId)?.incarnation ?? 0;
}

/** Whether the node counts as running even without a session, because it is about to open one. */
export function isArriving(state: RootState, nodeId: string): boolean {
  return isStarting(state, nodeId) && !nodeProfile(state, nodeId).isLeaving;
}

/** No name has a space, so a node's claims lie together. */
function claimKey(nodeId: string, keyspace: string): string {
  return `${nodeId} ${keyspace}`;
}

function dropClaim(state: RootState, nodeId: string, keyspace: string): void {
  const key = claimKey(nodeId, keyspace);
  const before = claimedRulesOf(state).get(key);
  if (before === undefined) return;
  removeFromIndex(state, key, before);
  claimedRulesOf(state).delete(key);
}

function addToIndex(
  state: RootState,
  holder: string,
  { keyspace, nodeId, rules }: Omit<ClaimedRules, "revision">,
): void {
  const sets = ruleSetsOf(state).get(keyspace) ?? new Map<string, RuleSet>();
  const set = sets.get(ruleSetId(rules)) ?? { rules, holders: new Map<string, KeyRulesTaken>() };
  set.holders.set(holder, { kind: "keyRulesTaken", nodeId, rules });
  ruleSetsOf(state).set(keyspace, sets.set(ruleSetId(rules), set));
}

function removeFromIndex(state: RootState, holder: string, { keyspace, rules }: KeyRules): void {
  const sets = ruleSetsOf(state).get(keyspace);
  const holders = sets?.get(ruleSetId(rules))?.holders;
  holders?.delete(holder);
  if (holders?.size === 0) sets?.delete(ruleSetId(rules));
  if (sets?.size === 0) ruleSetsOf(state).delete(keyspace);
}
