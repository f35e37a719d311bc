/**
 * A connection between storage nodes that is replaced when the network has forgotten it (decision
 * 0076). While calls wait, pings make a live peer send something even if its handlers are slow. If
 * nothing arrives, a spare is dialled beside the connection. The spare takes over only if the peer
 * greets it and still sends nothing on the first, so a paused peer loses no call.
 *
 * Silence is counted in looks and not in time, so a pause of this process counts as one look.
 */

import type { Client } from "@grpc/grpc-js";
import type { ChannelTarget } from "./channel.ts";
import { Connection } from "./connection.ts";

/** The server of grpc-js, which every release uses, puts no limit on pings. */
const PING_MS = 500;
const LOOK_MS = 250;
/** Enough for the next ping and a round trip of 500 ms, and half as much again. */
const SILENT_LOOKS = 6;
/** A peer that resumes after a pause serves both connections, in either order. */
const GRACE_LOOKS = 2;
const LOOKS_MAX = 40;

export class RedialingConnection {
  readonly target: ChannelTarget;
  readonly #connectTimeoutMs: number;
  #current: Connection;
  #spare: Connection | undefined;
  #timer: NodeJS.Timeout | undefined;
  #calls = 0;
  #bytesRead = 0;
  #silentLooks = 0;
  #readyLooks = 0;

  constructor(target: ChannelTarget, connectTimeoutMs: number) {
    this.target = { ...target, options: { ...target.options, "grpc.keepalive_time_ms": PING_MS } };
    this.#connectTimeoutMs = connectTimeoutMs;
    this.#current = new Connection(this.target, connectTimeoutMs);
  }

  /** Makes one call. Rejects if the connection is closed, or its address is not a possible one. */
  async call<Answer>(start: (client: Client) => Promise<Answer>): Promise<Answer> {
    const client = this.#current.client();
    if (client === undefined) throw new Error(`${this.target.address} is not host:port`);
    this.#calls++;
    this.#timer ??= setInterval(() => this.#look(), LOOK_MS).unref();
    try {
      return await start(client);
    } finally {
      this.#calls--;
    }
  }

  /** Calls that were already sent may finish. */
  close(): void {
    this.#stopLooking();
    this.#dropSpare();
    this.#current.close();
  }

  #look(): void {
    const { bytesRead, isReady } = this.#current;
    if (bytesRead !== this.#bytesRead || !isReady || this.#silentLooks >= LOOKS_MAX) {
      this.#bytesRead = bytesRead;
      if (this.#calls === 0) this.#stopLooking();
      return this.#dropSpare();
    }
    if (this.#calls === 0 && this.#spare === undefined) return this.#stopLooking();
    if (++this.#silentLooks < SILENT_LOOKS) return;
    const spare = (this.#spare ??= new Connection(this.target, this.#connectTimeoutMs));
    spare.client()?.getChannel().getConnectivityState(true);
    if (!spare.isReady || ++this.#readyLooks <= GRACE_LOOKS) return;
    [this.#current, this.#spare] = [spare, this.#current];
    this.#dropSpare();
  }

  #dropSpare(): void {
    this.#spare?.cut();
    this.#spare = undefined;
    this.#silentLooks = this.#readyLooks = 0;
  }

  #stopLooking(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }
}
