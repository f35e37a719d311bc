/**
 * Following a mutation to the shard that has its range now. A shard says `moved_to` only of a
 * request that it has not run and never will, so the request gets a new id of the new shard. The
 * old id would not do: its revision and its mark mean something else there (law 5).
 */

import type { GroupId } from "../../../common/base/brands.ts";
import { Recent } from "../../../common/base/collections/recent.ts";
import type { RequestId } from "../../../common/wire/api.ts";
import { SHARDS_MAX } from "../../../common/wire/limits.ts";
import { movedTo } from "../../../common/wire/spans.ts";
import { CoordinationError } from "../errors.ts";

/** More than the ids that a client keeps outstanding (request-ids.ts). */
const REDIRECTS_KEPT = 2_048;

export interface Destination {
  readonly group: GroupId;
  /** undefined: a new one is to be made. */
  readonly id: RequestId | undefined;
  /** An id that was made for this call already, when it was part of a batch. */
  readonly madeId?: RequestId | undefined;
}

/** Sends to one shard, and reports each id before it is used. */
type Send<Answer> = (to: Destination, onId?: (id: RequestId) => void) => Promise<Answer>;

export class Redirects {
  readonly #clientId: string;
  /** By sequence: where the request went, so that a repeat with either id gets the same answer. */
  readonly #wentTo = new Recent<number, Destination>(REDIRECTS_KEPT);

  constructor(clientId: string) {
    this.#clientId = clientId;
  }

  async follow<Answer>(first: Destination, send: Send<Answer>): Promise<Answer> {
    const given = first.id;
    const own = given?.clientId === this.#clientId ? given : undefined;
    const known = (): Destination | undefined => own && this.#wentTo.get(own.sequence);
    let to = known() ?? first;
    const note = (id: RequestId): void => {
      if (id.clientId !== this.#clientId) return;
      for (const { sequence } of [id, own ?? id]) this.#wentTo.set(sequence, { ...to, id });
    };
    for (let hops = 0; ; hops++) {
      try {
        return await send(to, hops > 0 ? note : undefined);
      } catch (error) {
        const group = error instanceof CoordinationError ? movedTo(error.refusal) : undefined;
        if (group === undefined || hops === SHARDS_MAX) throw error;
        // Another process may repeat an id that was not made here, so that one has to stay.
        const kept = given && !own ? { ...given, acknowledgedBelow: 0 } : undefined;
        to = { group, id: known()?.group === group ? known()?.id : kept };
      }
    }
  }
}
