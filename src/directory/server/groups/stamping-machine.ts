/**
 * A shard machine that stamps each request with the wall clock as this server encodes it for the
 * log. The stamp also tells the shard the cluster version. A cluster that is not served yet gets
 * the form without a stamp, which every version has (law 37).
 */

import type { GroupId } from "../../../common/base/brands.ts";
import type { Bytes } from "../../../common/base/bytes.ts";
import { SERVED_VERSION } from "../../../common/base/cluster-version.ts";
import type { RootMachine } from "../../machine/root/machine.ts";
import type { ShardRequest } from "../../machine/shard/commands.ts";
import { ShardMachine } from "../../machine/shard/machine.ts";

export class StampingMachine extends ShardMachine {
  readonly #root: RootMachine;
  readonly #wallNowMs: () => number;

  constructor(group: GroupId, root: RootMachine, wallNowMs: () => number) {
    super(group);
    this.#root = root;
    this.#wallNowMs = wallNowMs;
  }

  override encodeRequest({ requestId, command, actor, reason }: ShardRequest): Bytes {
    const { version } = this.#root.state;
    if (version < SERVED_VERSION) return super.encodeRequest({ requestId, command });
    const wallMs = Math.max(1, Math.floor(this.#wallNowMs()));
    return super.encodeRequest({ requestId, command, wallMs, version, actor, reason });
  }
}
