/** A router: a real relay over faulty channels, whose watchers sit beside it. */

import type { ChannelFactory } from "../../../src/library/client/channel.ts";
import type { HistoryBounds } from "../../../src/directory/fanout/history.ts";
import { routerServices } from "../../../src/directory/router/services.ts";
import { RouterShards } from "../../../src/directory/router/shards.ts";
import { type ActorWorld, Party } from "./party.ts";

export class Router extends Party {
  /** Whatever the address, they lead here. */
  readonly channels: ChannelFactory;
  readonly #shards: RouterShards;

  constructor(world: ActorWorld, history: HistoryBounds) {
    super(world, { name: "router" });
    const { client, clock } = this;
    const { signal } = new AbortController();
    this.checkWatches();
    const upstream = { client, clock, timers: clock, signal };
    this.#shards = new RouterShards({ ...upstream, history });
    const services = routerServices(this.#shards.reads, this.#shards.watch, upstream);
    this.channels = (address) => ({ address, services, close: () => {} });
  }

  start(): void {
    this.#shards.run().catch(this.world.onBug);
  }
}
