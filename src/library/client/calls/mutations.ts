/**
 * Runs mutations under their request ids (law 5). It makes an id from a recent revision, keeps it
 * outstanding until its answer is held, and follows a range that has moved to another shard.
 */

import type { GroupId, Revision } from "../../../common/base/brands.ts";
import { RECENT_REVISION_MS } from "../../../common/base/time/request-timing.ts";
import type * as api from "../../../common/wire/api.ts";
import { reasonRow } from "../../../common/wire/errors.ts";
import { CoordinationError, localError } from "../errors.ts";
import type { Clock } from "../ports.ts";
import { type Destination, Redirects } from "../shards/redirects.ts";
import type { CallOptions } from "./call.ts";
import { isDecided, type RequestIds } from "./request-ids.ts";
import type { SeenRevisions } from "./seen-revisions.ts";

export interface MutationsOptions {
  readonly clock: Clock;
  readonly defaultDeadlineMs: number;
  readonly ids: RequestIds;
  readonly seen: SeenRevisions;
  /** Resolves when `seen` has a recent revision of the group, if the group exists. */
  readonly readRevision: (group: GroupId, options: CallOptions) => Promise<void>;
}

export class Mutations {
  readonly #with: MutationsOptions;
  readonly #redirects: Redirects;

  constructor(options: MutationsOptions) {
    this.#with = options;
    this.#redirects = new Redirects(options.ids.clientId);
  }

  knowsRevision(group: GroupId): boolean {
    return this.#with.seen.recentRevision(group, RECENT_REVISION_MS) !== undefined;
  }

  async newId(group: GroupId, options: CallOptions): Promise<api.RequestId> {
    if (!this.knowsRevision(group)) await this.#with.readRevision(group, options);
    return this.#makeId(group);
  }

  /** Makes an id that is in flight at once. The group's revision must be known. */
  beginId(group: GroupId): api.RequestId {
    const id = this.#makeId(group);
    this.#with.ids.begin(group, id);
    return id;
  }

  run<Answer>(
    first: Destination,
    options: CallOptions,
    run: (requestId: api.RequestId, options: CallOptions, group: GroupId) => Promise<Answer>,
  ): Promise<Answer> {
    const { clock, defaultDeadlineMs } = this.#with;
    const endMs = clock.nowMs() + (options.deadlineMs ?? defaultDeadlineMs);
    const left = (): CallOptions =>
      Object.assign({}, options, { deadlineMs: Math.max(0, endMs - clock.nowMs()) });
    const send = (to: Destination, onId?: (id: api.RequestId) => void): Promise<Answer> =>
      this.#inGroup(to, left, (id) => {
        onId?.(id);
        return run(id, left(), to.group);
      });
    return options.stayInGroup ? send(first) : this.#redirects.follow(first, send);
  }

  #makeId(group: GroupId): api.RequestId {
    const seenRevision = this.#with.seen.revision(group);
    if (seenRevision === undefined) {
      throw localError(
        "NOT_FOUND",
        `no server names group ${group}; use a group that cluster.getStatus lists`,
        { metadata: { group: String(group) } },
      );
    }
    return this.#with.ids.make(group, seenRevision);
  }

  async #inGroup<Answer>(
    { group, id: given, madeId }: Destination,
    left: () => CallOptions,
    run: (requestId: api.RequestId) => Promise<Answer>,
  ): Promise<Answer> {
    const { ids, readRevision } = this.#with;
    for (let known = given ?? madeId; ; known = undefined) {
      if (known === undefined && !this.knowsRevision(group)) await readRevision(group, left());
      // No await before `begin`: a burst of calls would give up ids that have not started yet.
      const id = known ?? this.#makeId(group);
      ids.begin(group, id);
      let isResolved = false;
      try {
        const answer = await run(id);
        isResolved = true;
        return answer;
      } catch (error) {
        if (!(error instanceof CoordinationError)) throw error;
        isResolved = isDecided(error, given === undefined);
        if (given !== undefined || !this.#hasExpiredUnused(error, group, id)) throw error;
      } finally {
        ids.end(group, id, isResolved);
      }
    }
  }

  /**
   * Whether an id had expired before any attempt could have been applied: it was made from the
   * revision of a server that was far behind. Then nothing was run by it, and a new one may be made
   * from the revision that the refusal tells. That is noted even if this id may not be replaced.
   */
  #hasExpiredUnused(error: CoordinationError, group: GroupId, id: api.RequestId): boolean {
    if (error.reason !== "EXPIRED_ID") return false;
    const revision = Number(error.refusal.metadata["revision"]);
    if (!Number.isSafeInteger(revision) || revision <= id.seenRevision) return false;
    this.#with.seen.observe(group, revision as Revision, true);
    return error.attempts
      .slice(0, -1)
      .every(({ reason }) => reasonRow(reason).outcome !== "unknown");
  }
}
