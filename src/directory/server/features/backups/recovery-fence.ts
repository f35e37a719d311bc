/**
 * The recovery fence, which stops a surviving server for good before a new generation starts
 * (decision 0059). Groups that kept their quorum would otherwise go on renewing old leases.
 *
 * A fenced server takes no part in Raft and serves no client. It still answers the calls of a
 * recovery, so that one which was interrupted can be run again.
 */

import type { FenceRecord } from "../../../backup/data-dir.ts";
import type { Abstention } from "../../../../common/wire/api.ts";

export interface FenceStore {
  /** This is the fence that an earlier process left in the data directory. */
  readonly stored: FenceRecord | undefined;
  readonly write: (record: FenceRecord) => Promise<void>;
}

export class RecoveryFence {
  readonly #store: FenceStore | undefined;
  #record: FenceRecord | undefined;
  #isWriting = false;

  constructor(store: FenceStore | undefined) {
    this.#store = store;
    this.#record = store?.stored;
  }

  get record(): FenceRecord | undefined {
    return this.#record;
  }

  get abstention(): Abstention | undefined {
    if (this.#record === undefined) return undefined;
    const details =
      `server ${this.#record.serverId} stopped this server for a recovery; ` +
      "if that did not finish, run `cadastre cluster recover` again";
    return { reason: "recovering", details };
  }

  /**
   * Resolves with true once the fence is on disk, and with false if another recovery holds it for
   * this generation or a later one. If the write fails, it rejects and changes nothing.
   */
  async raise(record: FenceRecord): Promise<boolean> {
    const held = this.#record;
    if (this.#isWriting) return false;
    if (held !== undefined && held.generation >= record.generation) {
      return held.generation === record.generation && held.serverId === record.serverId;
    }
    this.#isWriting = true;
    try {
      await this.#store?.write(record);
      this.#record = record;
      return true;
    } finally {
      this.#isWriting = false;
    }
  }
}
