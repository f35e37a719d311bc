/**
 * Receives the list of a Heartbeat node's stored spans, which may come in pages. The list has no
 * limit, so only its highest epochs are kept. A restored shard needs every span: it asks after one
 * pass over the list, and is sent the pages of the next pass as they come.
 */

import type { GroupId } from "../../../../common/base/brands.ts";
import { largest } from "../../../../common/base/collections/largest.ts";
import { spanContains } from "../../../../common/base/span.ts";
import type { KeyEpoch } from "../../../../common/wire/api.ts";
import type { CallContext } from "../../../../common/wire/api-services.ts";
import { KEY_EPOCHS_MAX } from "../../../../common/wire/limits.ts";
import type { Beat, BeatAnswer } from "../../../../common/wire/streams/heartbeat.ts";
import type { StoredData, StoredSpan } from "../../../../common/wire/generated/messages.ts";
import type { RootState } from "../../../machine/root/state.ts";
import type { Agent } from "./membership.ts";
import { RETRY_MS } from "./shard-schedule.ts";
import { type Reports, reportSpans, STORED_WANTED, type StoredList } from "./stored.ts";
import { decodeToken, type Token } from "./token.ts";

/** The group of a span whose keyspace is gone. */
const NO_GROUP = 0 as GroupId;
/**
 * One pass to register, one for the sessions, and one for a restored shard. A node that needs more
 * is waiting for something, and rests after each pass for a time that grows with its list (law 51).
 */
const PROMPT_PASSES = 3;

interface StoreState {
  readonly isAdmitted: boolean;
  readonly lacksSession: boolean;
}

export class StoredPages {
  readonly #agent: Agent;
  readonly #context: () => CallContext;
  readonly #onBug: (bug: unknown) => void;
  readonly #reports: Reports = { asking: new Set(), reportedTo: new Set() };
  /** How many spans of the present pass have come. */
  #offset = 0;
  #highest: readonly KeyEpoch[] = [];
  /** The shards that have had every page of the present pass so far. */
  #following = new Set<GroupId>();
  /** A page is on its way to those shards. The next one must wait, so that pages do not pile up. */
  #isRelaying = false;
  /** The last beat had the page that was wanted, and more are to come. */
  #hasAdvanced = false;
  #notice = "";
  /** How many pages the present pass has had, or the last one. */
  #pageCount = 0;
  #passCount = 0;
  #restsUntilMs = 0;

  constructor(agent: Agent, context: () => CallContext, onBug: (bug: unknown) => void) {
    this.#agent = agent;
    this.#context = context;
    this.#onBug = onBug;
  }

  /** Returns the list if this beat completes it. */
  take(beat: Beat, token: Token): StoredList | undefined {
    const { rootState: root } = this.#agent.host;
    const { data = beat.stored, offset = 0, hasMore = false } = beat.storedPage ?? {};
    this.#hasAdvanced = false;
    if (data === undefined || beat.node.reportsStored !== true || this.#isRelaying)
      return undefined;
    // A beat from before a restore may arrive after it. The node may have taken ranges since it
    // read that list, so a list counts only if it answers a server of this generation.
    if (decodeToken(beat.token)?.generation !== root.generation) return undefined;
    if (offset === 0) this.#beginPass();
    if (offset !== this.#offset || (hasMore && data.spans.length === 0)) return undefined;
    const highest = withHighest(root, this.#highest, data.spans);
    this.#pageCount++;
    this.#highest = hasMore ? highest : [];
    this.#offset = hasMore ? offset + data.spans.length : 0;
    if (!hasMore) {
      if (offset > 0 && ++this.#passCount >= PROMPT_PASSES)
        this.#restsUntilMs = this.#agent.host.clock.nowMs() + this.#pageCount * RETRY_MS;
      const following = offset === 0 ? undefined : this.#following;
      return { ...data, ...this.#reports, highest, following, partnerIds: beat.partnerIds };
    }
    this.#hasAdvanced = true;
    if (this.#following.size > 0) this.#relay(beat, token, data).catch(this.#onBug);
    return undefined;
  }

  /** The lineage goes only to a node whose data was admitted, since it replaces the node's own. */
  amend(answer: BeatAnswer, { node }: Beat, { isAdmitted, lacksSession }: StoreState): BeatAnswer {
    if (node.reportsStored !== true) return answer;
    const lineage = isAdmitted ? this.#agent.host.rootState.lineage : undefined;
    if (!lacksSession) this.#offset = 0;
    // A node logs each new notice, so the verdict on the last pass stands until the next one ends.
    const isBetween = answer.notice === STORED_WANTED && this.#passCount > 0;
    if (!isBetween || this.#notice === "") this.#notice = answer.notice;
    const storedOffset = this.#offset || undefined;
    const known = { ...answer, lineage, notice: this.#notice, storedOffset };
    if (this.#isRelaying) return { ...known, nextMs: Math.min(answer.nextMs, RETRY_MS) };
    const nextMs = this.#hasAdvanced && lacksSession ? 0 : answer.nextMs;
    const isResting = this.#agent.host.clock.nowMs() < this.#restsUntilMs;
    return { ...known, nextMs, wantsStored: lacksSession && !isResting };
  }

  #beginPass(): void {
    this.#offset = 0;
    this.#pageCount = 0;
    this.#highest = [];
    this.#following = new Set(this.#reports.asking);
    this.#reports.asking.clear();
  }

  /** A shard that misses a page is left out of this pass, and asks again. */
  async #relay({ node }: Beat, { incarnation, nodeId }: Token, data: StoredData): Promise<void> {
    this.#isRelaying = true;
    const page = { services: this.#agent.services, node, spans: data.spans, isLast: false };
    const relays = [...this.#following].map(async (group) => {
      const session = { owner: { nodeId, incarnation }, group };
      const error = await reportSpans(page, session, this.#context());
      if (error !== undefined) this.#following.delete(group);
    });
    await Promise.all(relays);
    this.#isRelaying = false;
  }
}

/** The highest epochs of each shard, among the known ones and those of the spans. */
function withHighest(
  root: RootState,
  known: readonly KeyEpoch[],
  spans: readonly StoredSpan[],
): KeyEpoch[] {
  const added = spans.map(({ epoch, keyspace, span: { startKey: key } }): KeyEpoch => {
    const parts = root.keyspaces.get(root.keyspaceIds.get(keyspace) ?? 0)?.spans;
    const group = parts?.find((part) => spanContains(part, key))?.group ?? NO_GROUP;
    return { keyspace, key, epoch, group };
  });
  const byGroup = Map.groupBy([...known, ...added], ({ group }) => group);
  const kept = [...byGroup.values()].flatMap((all) =>
    largest(all, KEY_EPOCHS_MAX, ({ epoch }) => epoch),
  );
  // A decoded key is a view that would keep its whole beat in memory.
  return kept.map((one) => ({ ...one, key: Uint8Array.from(one.key) }));
}
