/**
 * A server whose addresses have changed tells the root: nobody else knows that it has moved, and
 * those that dial it need the root's word. Tried again until the root says the same. One that hears
 * of no commit since its start, because nobody finds it, knows nothing of the root: it tells, too,
 * through whichever server it can call.
 */

import type { Clock, Logger } from "../../../replica/ports.ts";
import type { ServerRecord } from "../../../machine/root/types.ts";
import type { ClusterServers } from "../../groups/cluster-servers.ts";
import type { RootAccess } from "../../groups/cluster-groups.ts";

const TRY_EVERY_MS = 1_000;
const SUBMIT_TIMEOUT_MS = 900;
/** By then a server that is found has heard of the root. */
const UNFOUND_MS = 3_000;

export interface OwnAddressOptions {
  readonly servers: ClusterServers;
  readonly root: Pick<RootAccess, "submit">;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class OwnAddress {
  readonly #options: OwnAddressOptions;
  readonly #startedAtMs: number;
  #isTelling = false;
  #triedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: OwnAddressOptions) {
    this.#options = options;
    this.#startedAtMs = options.clock.nowMs();
  }

  tick(): void {
    const { servers, clock } = this.#options;
    const { own, ownConfigured: wanted } = servers;
    if (wanted === undefined || own?.isRemoved === true || this.#isTelling) return;
    if (own !== undefined && isSame(wanted, own)) return;
    const nowMs = clock.nowMs();
    if (own === undefined && nowMs - this.#startedAtMs < UNFOUND_MS) return;
    if (nowMs - this.#triedAtMs < TRY_EVERY_MS) return;
    this.#triedAtMs = nowMs;
    void this.#tell(wanted);
  }

  async #tell(server: ServerRecord): Promise<void> {
    const { root, logger } = this.#options;
    this.#isTelling = true;
    const command = { kind: "addServer", server, storeUuid: "" } as const;
    const outcome = await root.submit({ requestId: undefined, command }, SUBMIT_TIMEOUT_MS);
    this.#isTelling = false;
    if (outcome.kind === "failed" || outcome.answer.result.kind !== "done") return;
    const { serverId: _, ...addresses } = server;
    logger.info("ownAddressTold", { ...addresses });
  }
}

function isSame(one: ServerRecord, other: ServerRecord): boolean {
  return (
    one.grpcAddress === other.grpcAddress &&
    one.peerAddress === other.peerAddress &&
    one.httpAddress === other.httpAddress
  );
}
