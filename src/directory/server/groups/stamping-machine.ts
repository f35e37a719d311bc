/**
 * A shard machine that stamps each request with the wall clock as this server encodes it for the
 * log. Servers below cluster version 3 cannot read a stamp, so there is none before (law 37).
 * From version 4 the stamp also tells the shard the version.
 */

import type { GroupId } from "../../../common/base/brands.ts";
import type { Bytes } from "../../../common/base/bytes.ts";
import { COPIES_VERSION, MOVES_VERSION } from "../../../common/base/cluster-version.ts";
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
    const mayStamp = this.#root.state.version >= MOVES_VERSION;
    const wallMs = mayStamp ? Math.max(1, Math.floor(this.#wallNowMs())) : undefined;
    const { state } = this.#root;
    const version = state.version >= COPIES_VERSION ? state.version : undefined;
    return super.encodeRequest({ requestId, command, wallMs, version, actor, reason });
  }
}
