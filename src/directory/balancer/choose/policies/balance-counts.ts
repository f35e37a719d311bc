/**
 * The policy that evens out the number of ranges in keyspaces without local data (law 35).
 */

import type { Draft } from "../draft.ts";
import { turnOf } from "../../view/agenda/sweep.ts";
import { Shares } from "../../view/shares.ts";
import { TUNING } from "../../tuning.ts";
import { isAtRest, suitsBalance } from "../../view/rules/ready-nodes.ts";
import { allowsBalance, eligibleNodes, some, takesByCount } from "../../view/rules/eligibility.ts";
import type { KeyspaceView, NodeView, RangeView } from "../../view/cluster.ts";

export function balanceCounts(draft: Draft): void {
  const { keyspaces, nodes } = draft.cluster;
  if (!draft.isCalm("other") || !draft.budget.mayBalance(nodes.size)) return;
  const { number = 0, sweep } = draft.round;
  const free = keyspaces.filter((one) => !one.hasLocalData && allowsBalance(one));
  const all = free.filter((one) => !one.isByLoad);
  const quiet = free.filter(hasNewcomers);
  const turn = turnOf(all, nodes.size, number, sweep && TUNING.pairsMax);
  const areEven = turn.map((keyspace) => balance(draft, keyspace, "keyspace")).every(Boolean);
  if (sweep) sweep.evenCount = areEven ? sweep.evenCount + turn.length : 0;
  for (const keyspace of turnOf(quiet, nodes.size, number, sweep && TUNING.pairsMax))
    balance(draft, keyspace, "keyspace");
  // Evening out the totals any sooner would move ranges that have to move back.
  if (draft.busy.size > 0 || !areEven || (sweep && sweep.evenCount < all.length)) return;
  const counted = keyspaces.filter((one) => !one.isByLoad);
  const isMixed = turn.length > 0 && counted.length < keyspaces.length;
  const own = isMixed ? new Shares({ ...draft.cluster, keyspaces: counted }) : undefined;
  for (const keyspace of turn) balance(draft, keyspace, "total", own);
}

function hasNewcomers({ quiet }: KeyspaceView): boolean {
  return quiet !== undefined && quiet.newcomerIds.size > 0;
}

/**
 * Moves ranges from the heaviest node to the lightest, and answers whether that has reached its
 * end. If either must be left alone for now, it waits: any other move might have to be undone.
 *
 * Balancing by load leaves a busy node with few ranges, which must not attract more. So a move for
 * the totals must also even out `own`, the counts without the keyspaces that are balanced by load.
 */
function balance(
  draft: Draft,
  keyspace: KeyspaceView,
  goal: "keyspace" | "total",
  own?: Shares,
): boolean {
  if (!draft.budget.mayBalance(draft.cluster.nodes.size)) return false;
  const eligible = eligibleNodes(draft.cluster, keyspace);
  // Asking for every node's fitness costs far more than this.
  const best = draft.owners.bestGain(keyspace, eligible);
  if (best !== "keyspace" && best !== goal) return true;
  const steady = eligible.filter((node) => takesByCount(keyspace, node));
  const sources = new Map<NodeView, Offers>();
  const deferredBefore = draft.deferredCount;
  for (;;) {
    const from = draft.owners.heaviest(keyspace, eligible);
    const to = draft.owners.lightest(keyspace, steady);
    if (from === undefined || to === undefined) return true;
    const isUseless = own !== undefined && own.gain(keyspace, from, to) === undefined;
    const gain = isUseless ? undefined : draft.owners.gain(keyspace, from, to);
    if (gain !== "keyspace" && gain !== goal) return draft.deferredCount === deferredBefore;
    if (to.upMs < TUNING.settleMs) return pause(draft, keyspace);
    if (!draft.budget.mayBalance(steady.length)) return false;
    const offers = sources.get(from) ?? new Offers(draft, keyspace, from);
    sources.set(from, offers);
    const hasRoom = draft.budget.intake.hasRoom(keyspace, to);
    const range = hasRoom ? offers.take(to) : undefined;
    if (range !== undefined) {
      if (!draft.grant(keyspace, "balance", range, to) && draft.isOverlong) return false;
    } else if (hasRoom && offers.passed.length === 0) return pause(draft, keyspace);
    else if (!draft.defer(keyspace, from, to)) return false;
    own?.move(keyspace, from.nodeId, to.nodeId);
  }
}

function pause(draft: Draft, { name }: KeyspaceView): false {
  draft.unfinished.add(name);
  return false;
}

/** The ranges that balancing may take from one node, read only as far as they are needed. */
class Offers {
  /** Those that were read and passed over. */
  readonly passed: RangeView[] = [];
  /** The nodes that none of the remaining ranges suits. */
  readonly #unsuited = new Set<NodeView>();
  readonly #unread: Iterator<RangeView, undefined>;

  constructor(draft: Draft, keyspace: KeyspaceView, { nodeId }: NodeView) {
    const isFree = (range: RangeView): boolean =>
      isAtRest(range) && !draft.returns.has(range.rangeId);
    const ranges = some(keyspace.rangesOf(nodeId), isFree);
    const hasGuests = (keyspace.homeIds?.length ?? 0) > 0;
    const count = draft.owners.count(keyspace, nodeId);
    this.#unread = hasGuests ? guestsFirst([...ranges], count) : some(ranges, hasResided);
  }

  /** A range that has been put off, or has failed on the target, comes after all the others. */
  take(to: NodeView): RangeView | undefined {
    if (this.#unsuited.has(to)) return undefined;
    for (let range = this.#unread.next().value; range; range = this.#unread.next().value) {
      const isUntried = range.putOffMs === undefined && range.failedOn?.has(to.nodeId) !== true;
      if (isUntried && suitsBalance(range, to)) return range;
      this.passed.push(range);
    }
    const at = this.passed.findIndex((range) => suitsBalance(range, to));
    if (at < 0) this.#unsuited.add(to);
    return at < 0 ? undefined : this.passed.splice(at, 1)[0];
  }
}

/**
 * A node keeps its own ranges while it has displaced ones, even if those must wait. `count`
 * includes the ranges that have yet to arrive, which may be displaced too.
 */
function* guestsFirst(
  ranges: readonly RangeView[],
  count: number,
): Generator<RangeView, undefined> {
  const guests = ranges.filter(({ homeIds }) => homeIds !== undefined);
  yield* guests.filter(hasResided);
  const hasArrivals = ranges.length < count && count < TUNING.looksMax;
  if (!hasArrivals && guests.every(hasResided))
    yield* ranges.filter((range) => range.homeIds === undefined && hasResided(range));
}

function hasResided({ ageMs }: RangeView): boolean {
  return ageMs >= TUNING.residenceMs;
}
