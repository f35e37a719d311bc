/**
 * The grpc-js client of one address, made when it is first needed. grpc-js has no time limit for a
 * peer that accepts TCP and then says nothing, nor leaves a subchannel that hangs like that; so a
 * channel that calls wait for and that is not ready in time is thrown away and made anew.
 */

import { Client, connectivityState } from "@grpc/grpc-js";
import { TIMER_MS_MAX } from "../base/long-timer.ts";
import { type ChannelTarget, type OpenChannel, openChannel } from "./channel.ts";

export class Connection {
  readonly target: ChannelTarget;
  readonly #connectTimeoutMs: number;
  #channel: OpenChannel<Client> | undefined;
  #watchdog: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(target: ChannelTarget, connectTimeoutMs: number) {
    this.target = target;
    this.#connectTimeoutMs = Math.min(connectTimeoutMs, TIMER_MS_MAX);
  }

  /** The client to start a call with now; undefined: closed, or not a possible address. */
  client(): Client | undefined {
    if (this.#isClosed) return undefined;
    try {
      this.#channel ??= openChannel(Client, this.target);
    } catch {
      return undefined;
    }
    if (this.#watchdog === undefined && !this.isReady) this.#watch();
    return this.#channel.client;
  }

  get isReady(): boolean {
    return (
      this.#channel?.client.getChannel().getConnectivityState(false) === connectivityState.READY
    );
  }

  /** Calls back when the current attempt to connect ends in any way. False: there is none. */
  afterConnecting(onEnded: () => void): boolean {
    const channel = this.#channel?.client.getChannel();
    if (channel?.getConnectivityState(false) !== connectivityState.CONNECTING) return false;
    if (this.#watchdog === undefined) this.#watch();
    // grpc-js calls its watchers in the middle of a change of state.
    channel.watchConnectivityState(connectivityState.CONNECTING, Infinity, () =>
      process.nextTick(onEnded),
    );
    return true;
  }

  close(): void {
    this.#isClosed = true;
    this.#discard();
  }

  #watch(): void {
    this.#watchdog = setTimeout(() => {
      this.#watchdog = undefined;
      if (!this.isReady) this.#discard();
    }, this.#connectTimeoutMs);
    this.#watchdog.unref();
  }

  /** Calls that wait for the connection end as not sent. */
  #discard(): void {
    clearTimeout(this.#watchdog);
    this.#watchdog = undefined;
    this.#channel?.close();
    this.#channel = undefined;
  }
}
