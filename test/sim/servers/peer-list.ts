/** The servers that a simulated process knows of, and those of them that its network talks to. */

import type { ServerId } from "../../../src/common/base/brands.ts";
import type { ServerRecord } from "../../../src/directory/machine/root/types.ts";
import type { Timers } from "../../../src/directory/replica/ports.ts";
import { ClusterServers } from "../../../src/directory/server/groups/cluster-servers.ts";
import type { ServerConfig } from "../../../src/directory/server/config/schema.ts";
import { followServers } from "../../../src/directory/server/process/followed-servers.ts";
import type { ServerListFile } from "../../../src/directory/server/process/server-list-file.ts";

export interface PeerListOptions {
  readonly config: ServerConfig;
  readonly timers: Timers;
  readonly farewellMs: number;
  readonly onChange: () => void;
}

export class PeerList {
  readonly servers: ClusterServers;
  readonly #options: PeerListOptions;
  #ids: ReadonlySet<ServerId>;

  constructor(options: PeerListOptions) {
    this.#options = options;
    this.servers = new ClusterServers(options.config);
    this.#ids = idsOf(this.servers.all);
  }

  /** Begins with what an earlier process knew, and keeps what this one learns. */
  async follow(file: ServerListFile): Promise<void> {
    const { timers, farewellMs, onChange } = this.#options;
    const { servers } = this;
    const list = await file.read();
    if (list !== undefined) servers.learn(list);
    const setPeers = (peers: readonly ServerRecord[]): void => {
      this.#ids = idsOf(peers);
      onChange();
    };
    followServers({ servers, file, timers, setPeers, farewellMs });
  }

  has(server: ServerId): boolean {
    return this.#ids.has(server);
  }
}

function idsOf(servers: readonly ServerRecord[]): ReadonlySet<ServerId> {
  return new Set(servers.map(({ serverId }) => serverId));
}
