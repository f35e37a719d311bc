/**
 * Reports of key rules, and the problem that they differ (decision 0084). The leader of a
 * keyspace's first shard keeps the reports in memory. Only the list of problems reads them.
 */

import type { ViewSource } from "../../balancer/view/read-cluster.ts";
import { compareStrings } from "../../../common/base/collections/ordered-map.ts";
import { ruleSetId, rulesText } from "../../../common/base/key-rules.ts";
import { ok } from "../../../common/base/result.ts";
import type { Owner } from "../../../common/wire/api.ts";
import { KEY_RULES_REPORT_MS } from "../../../common/wire/rpcs/cluster/problems.ts";
import type { Finding } from "../problems.ts";
import { findPart } from "../../server/calls/find-keyspace.ts";
import { headerOf, type ShardGroup } from "../../server/groups/cluster-groups.ts";
import type { Handler } from "../../server/features/serving.ts";
import { askProxy } from "./links.ts";

/** One lost report does not end the problem. */
const REPORT_LIFE_MS = 2.5 * KEY_RULES_REPORT_MS;
/** The most rule sets of a keyspace, and reports of a set. The oldest are dropped. */
const KEPT_MAX = 16;
/** The most rule sets that a problem names, and processes for each. */
const NAMED_MAX = 3;

interface Report {
  readonly node: Owner | undefined;
  readonly atMs: number;
}

interface RuleSet {
  readonly rules: readonly string[];
  /** By the name of the process. */
  readonly reports: Map<string, Report>;
}

/** By shard, keyspace id and {@link ruleSetId}. */
const RULE_SETS = new WeakMap<ShardGroup, Map<number, Map<string, RuleSet>>>();

export const reportKeyRules: Handler<"reportKeyRules"> = async (groups, report, context) => {
  const { gateway = "", isWithdrawn, keyspace, node, rules } = report;
  const place = await findPart(groups, { keyspace }, context);
  if (!place.ok) return place;
  const { keyspaceId, shard } = place.value;
  const { group, isLeader } = shard.access;
  const asked = { root: groups.rootState, shard, keyspaceId, nowMs: groups.clock.nowMs() };
  const suspects = isLeader && isWithdrawn !== true ? askProxy(asked) : [];
  const answer = ok({ header: headerOf(groups, group), isLeader, suspects });
  if (!isLeader) return answer;
  const sets = ruleSetsOf(shard, keyspaceId);
  const [id, who] = [ruleSetId(rules), node ? `node ${node.nodeId}` : `a gateway (${gateway})`];
  // One process may run several gateways, but a node reports all its rules together.
  for (const [other, { reports }] of sets) {
    if (node !== undefined || other === id) reports.delete(who);
    if (reports.size === 0) sets.delete(other);
  }
  if (isWithdrawn === true || rules.length === 0) return answer;
  const set = sets.get(id) ?? { rules, reports: new Map<string, Report>() };
  putNewest(set.reports, who, { node, atMs: groups.clock.nowMs() });
  putNewest(sets, id, set);
  return answer;
};

export function keyRuleFindings(source: ViewSource, shard: ShardGroup): Finding[] {
  const stands = ({ atMs, node }: Report): boolean =>
    source.nowMs - atMs <= REPORT_LIFE_MS &&
    (node === undefined || shard.state.sessions.get(node.nodeId)?.incarnation === node.incarnation);
  return [...(RULE_SETS.get(shard) ?? [])].flatMap(([keyspaceId, sets]): Finding[] => {
    const keyspace = shard.state.keyspaces.get(keyspaceId)?.terms.name;
    const uses = [...sets.values()]
      .map(({ reports, rules }) => {
        const users = [...reports].flatMap(([who, report]) => (stands(report) ? who : []));
        return { rules, users: users.toSorted(compareStrings) };
      })
      .filter(({ users }) => users.length > 0);
    if (keyspace === undefined || uses.length < 2) return [];
    return [{ kind: "keyRulesDiffer", subject: keyspace, keyspace, cause: differenceText(uses) }];
  });
}

/** Begins with the rules that the fewest use, and in each set with those that others lack. */
function differenceText(uses: readonly { rules: readonly string[]; users: string[] }[]): string {
  const isCommon = (rule: string): number => Number(uses.every((one) => one.rules.includes(rule)));
  const texts = uses.map(({ rules, users }) => {
    const names = users.length > NAMED_MAX ? [...users.slice(0, NAMED_MAX), "others"] : users;
    const who = [names.slice(0, -1).join(", "), names.at(-1)].filter(Boolean).join(" and ");
    const what = rulesText(rules.toSorted((a, b) => isCommon(a) - isCommon(b)));
    return { count: users.length, text: `${who} ${users.length === 1 ? "has" : "have"} ${what}` };
  });
  const ordered = texts.toSorted((a, b) => a.count - b.count || compareStrings(a.text, b.text));
  return ordered
    .slice(0, NAMED_MAX)
    .map(({ text }) => text)
    .join(", but ");
}

function ruleSetsOf(shard: ShardGroup, keyspaceId: number): Map<string, RuleSet> {
  const byKeyspace = RULE_SETS.get(shard) ?? new Map<number, Map<string, RuleSet>>();
  const known = byKeyspace.get(keyspaceId);
  if (known !== undefined) return known;
  for (const id of byKeyspace.keys()) if (!shard.state.keyspaces.has(id)) byKeyspace.delete(id);
  const sets = new Map<string, RuleSet>();
  RULE_SETS.set(shard, byKeyspace.set(keyspaceId, sets));
  return sets;
}

function putNewest<Value>(map: Map<string, Value>, key: string, value: Value): void {
  map.delete(key);
  map.set(key, value);
  const [oldest = key] = map.keys();
  if (map.size > KEPT_MAX) map.delete(oldest);
}
