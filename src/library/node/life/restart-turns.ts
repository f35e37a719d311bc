/**
 * A node's place in the queue of services that restart when they are given ranges (decision 0103).
 * The node keeps the first ticket that any shard offers, and reports it to all of them.
 */

import type { GroupId } from "../../../common/base/brands.ts";
import type { RestartState } from "../../../common/wire/api.ts";

export class RestartTurns {
  /** For the next reports. undefined: ranges never restart this node. */
  state: RestartState | undefined;
  readonly #offers = new Map<GroupId, number>();
  readonly #report: () => void;

  /** `report` sends the next readiness reports now. */
  constructor(report: () => void) {
    this.#report = report;
  }

  /** Some shard has ranges for this node that it has not seen yet. */
  get expectsRanges(): boolean {
    return this.#offers.size > 0;
  }

  /** A node in the queue does not rest, so that its silence shows when it has frozen. */
  get isQueued(): boolean {
    return this.expectsRanges || this.state?.isRestarting === true;
  }

  set({ isRestarting, needsTurn }: Omit<RestartState, "ticket">): void {
    const [before, [offered = 0]] = [this.state, this.#offers.values()];
    const ticket = isRestarting || offered === 0 ? 0 : before?.ticket || offered;
    this.state = { isRestarting, needsTurn, ticket };
    const isSame = before?.ticket === ticket && before.isRestarting === isRestarting;
    if (!isSame || before.needsTurn !== needsTurn) this.#report();
  }

  /** undefined: the shard has no ranges for this node, or cannot be reached. */
  onOffer(group: GroupId, ticket: number | undefined): void {
    if (ticket) this.#offers.set(group, ticket);
    else this.#offers.delete(group);
    if (this.state !== undefined) this.set(this.state);
  }
}
