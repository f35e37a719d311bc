/**
 * The key rules that storage nodes have registered (decision 0084). Two nodes of a keyspace are
 * rivals if they share no rule. The server that proposes a registration has asked the shards
 * whether its rivals have sessions. The root checks for those that are too new for that answer, so
 * that of two rivals that start at the same moment exactly one registers.
 */

import { list, struct, text } from "../../../../common/base/codec.ts";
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

export interface KeyRulesTaken {
  readonly kind: "keyRulesTaken";
  /** The rival, and its rules. */
  readonly nodeId: string;
  readonly rules: readonly string[];
}

interface RuleSet {
  readonly rules: readonly string[];
  readonly nodeIds: Set<string>;
}

/** By node id. Change it only through {@link putKeyRules}. */
export const keyRulesOf: (state: RootState) => OrderedMap<string, KeyRules> = perState(() =>
  stringMap<KeyRules>(),
);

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
    addToIndex(state, nodeId, keyRules);
    return state.nodes.has(nodeId) ? undefined : "a node is missing";
  },
});

/** Replaces or removes the node's rules. The caller counts their bytes. */
export function putKeyRules(state: RootState, nodeId: string, stated: KeyRules | undefined): void {
  const before = keyRulesOf(state).get(nodeId);
  if (before !== undefined) removeFromIndex(state, nodeId, before);
  if (stated === undefined) return void keyRulesOf(state).delete(nodeId);
  keyRulesOf(state).set(nodeId, { keyspace: stated.keyspace, rules: stated.rules });
  addToIndex(state, nodeId, stated);
}

/** The other nodes that share none of these rules, dead ones included, ordered by id. */
export function rivalsOf(state: RootState, self: string, own: KeyRules): KeyRulesTaken[] {
  return [...(ruleSetsOf(state).get(own.keyspace)?.values() ?? [])]
    .filter(({ rules }) => !rules.some((rule) => own.rules.includes(rule)))
    .flatMap(({ nodeIds }) => [...nodeIds].filter((nodeId) => nodeId !== self))
    .toSorted(compareStrings)
    .map((nodeId) => {
      const rules = keyRulesOf(state).get(nodeId)?.rules ?? [];
      return { kind: "keyRulesTaken", nodeId, rules };
    });
}

/** A rival that may be running, although the proposer of this claim found no session of it. */
export function startingRival(
  state: RootState,
  self: string,
  claim: KeyRuleClaim,
): KeyRulesTaken | undefined {
  return rivalsOf(state, self, claim).find(({ nodeId }) => {
    if ((state.nodes.get(nodeId)?.incarnation ?? 0) > claim.checkedRevision) return true;
    return isArriving(state, nodeId);
  });
}

/** Whether the node counts as running even without a session, because it is about to open one. */
export function isArriving(state: RootState, nodeId: string): boolean {
  return isStarting(state, nodeId) && !nodeProfile(state, nodeId).isLeaving;
}

function addToIndex(state: RootState, nodeId: string, { keyspace, rules }: KeyRules): void {
  const sets = ruleSetsOf(state).get(keyspace) ?? new Map<string, RuleSet>();
  const set = sets.get(ruleSetId(rules)) ?? { rules, nodeIds: new Set<string>() };
  set.nodeIds.add(nodeId);
  ruleSetsOf(state).set(keyspace, sets.set(ruleSetId(rules), set));
}

function removeFromIndex(state: RootState, nodeId: string, { keyspace, rules }: KeyRules): void {
  const sets = ruleSetsOf(state).get(keyspace);
  const nodeIds = sets?.get(ruleSetId(rules))?.nodeIds;
  nodeIds?.delete(nodeId);
  if (nodeIds?.size === 0) sets?.delete(ruleSetId(rules));
  if (sets?.size === 0) ruleSetsOf(state).delete(keyspace);
}
