/** A router: a real relay over faulty channels, whose watchers sit beside it. */

import type { ChannelFactory } from "../../../src/client/channel.ts";
import type { HistoryBounds } from "../../../src/fanout/history.ts";
import { RouterReads } from "../../../src/router/reads.ts";
import { Relay } from "../../../src/router/relay.ts";
import { routerServices } from "../../../src/router/services.ts";
import { type ActorWorld, Party } from "./party.ts";

export class Router extends Party {
  /** Whatever the address, they lead here. */
  readonly channels: ChannelFactory;
  readonly #relay: Relay;

  constructor(world: ActorWorld, history: HistoryBounds) {
    super(world, { name: "router" });
    const { client, clock } = this;
    const { signal } = new AbortController();
    this.checkWatches();
    const upstream = { client, clock, timers: clock, signal };
    this.#relay = new Relay({ ...upstream, history });
    const reads = new RouterReads(upstream, this.#relay);
    const services = routerServices(reads, this.#relay.watch, clock);
    this.channels = (address) => ({ address, services, close: () => {} });
  }

  start(): void {
    this.#relay.run().catch(this.world.onBug);
  }
}
