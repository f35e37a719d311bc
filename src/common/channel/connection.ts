/**
 * The grpc-js client of one address, made when it is first needed. grpc-js has no time limit for a
 * peer that accepts TCP and then says nothing, nor leaves a subchannel that hangs like that; so a
 * channel that calls wait for and that is not ready in time is thrown away and made anew.
 */

import { connect } from "node:net";
import { Client, connectivityState } from "@grpc/grpc-js";
import { TIMER_MS_MAX } from "../base/time/long-timer.ts";
import { type ChannelTarget, type OpenChannel, openChannel } from "./channel.ts";

/** A handshake that is slow but goes on gets so many timeouts in all. */
const CONNECT_ROUNDS_MAX = 4;
/** Less than the first pause of grpc-js between two dials. */
const UNWANTED_MS = 60;

export class Connection {
  readonly target: ChannelTarget;
  readonly #connectTimeoutMs: number;
  #channel: OpenChannel<Client> | undefined;
  #watchdog: NodeJS.Timeout | undefined;
  #endTrial: (() => void) | undefined;
  #isClosed = false;
  /** Handshakes in a row that a listener has accepted and not finished in time. */
  #abandoned = 0;
  #callCount = 0;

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
    this.#callCount++;
    if (this.#watchdog === undefined && !this.isReady) {
      this.#watch();
      this.#stopIfRefused(this.#channel);
    }
    return this.#channel.client;
  }

  get isReady(): boolean {
    return (
      this.#channel?.client.getChannel().getConnectivityState(false) === connectivityState.READY
    );
  }

  get bytesRead(): number {
    return this.#channel?.bytesRead() ?? 0;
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

  /**
   * Tries the address with a socket of its own, unless it is connected. A channel dials until it
   * is closed, so one to a machine that is gone would keep the process alive.
   */
  isListening(): Promise<boolean> {
    const [, host, port] = /^\[?([^/]+?)\]?:(\d+)$/.exec(this.target.address) ?? [];
    if (this.#isClosed || Number(port) > 65_535) return Promise.resolve(false);
    if (this.isReady || host === undefined) return Promise.resolve(true);
    return new Promise((resolve) => {
      const socket = connect({ host, port: Number(port), timeout: this.#connectTimeoutMs });
      const end = (isOpen: boolean): void => {
        socket.destroy();
        resolve(isOpen);
      };
      const fail = (this.#endTrial = (): void => end(false));
      socket
        .on("connect", () => end(true))
        .on("error", fail)
        .on("timeout", fail);
    });
  }

  close(): void {
    this.#endTrial?.();
    this.#isClosed = true;
    this.#discard();
  }

  /** Closes it, and fails the calls that were sent as well. */
  cut(): void {
    this.#channel?.cut();
    this.close();
  }

  /**
   * The peer is not blamed for a time in which it sent something, or this process was paused. After
   * a handshake that was abandoned, the next gets longer, because a new one adds work (law 51).
   */
  #watch(round = 1): void {
    const [bytesRead, startMs] = [this.bytesRead, performance.now()];
    this.#watchdog = setTimeout(() => {
      this.#watchdog = undefined;
      if (this.isReady) return void (this.#abandoned = 0);
      const wasPaused = performance.now() - startMs > 1.1 * this.#connectTimeoutMs + 50;
      const isAccepted = this.#channel?.hasSocket() === true;
      const isAwaited = isAccepted && round <= this.#abandoned;
      const isExcused = wasPaused || isAwaited || this.bytesRead > bytesRead;
      if (isExcused && round < CONNECT_ROUNDS_MAX) return this.#watch(round + 1);
      this.#abandoned = isAccepted ? this.#abandoned + 1 : 0;
      this.#discard();
    }, this.#connectTimeoutMs);
    this.#watchdog.unref();
  }

  /** After a dial has failed, grpc-js dials again and again, even if no call wants that. */
  #stopIfRefused(open: OpenChannel<Client>): void {
    if (open !== this.#channel) return;
    const channel = open.client.getChannel();
    const state = channel.getConnectivityState(false);
    if (state === connectivityState.IDLE || state === connectivityState.CONNECTING) {
      const again = (): void => process.nextTick(() => this.#stopIfRefused(open));
      return channel.watchConnectivityState(state, Infinity, again);
    }
    if (state !== connectivityState.TRANSIENT_FAILURE) return;
    const callCount = this.#callCount;
    setTimeout(() => {
      const isUnwanted = open === this.#channel && callCount === this.#callCount;
      if (isUnwanted && !this.isReady) this.#discard();
    }, UNWANTED_MS).unref();
  }

  /** Calls that wait for the connection end as not sent. */
  #discard(): void {
    clearTimeout(this.#watchdog);
    this.#watchdog = undefined;
    this.#channel?.close();
    this.#channel = undefined;
  }
}
