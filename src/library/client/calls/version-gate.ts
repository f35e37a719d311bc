/**
 * Keeps requests for new features from servers of an older release, which would silently ignore the
 * fields that they do not know (law 37). Once the cluster has the version, no older server is left.
 */

import {
  SERVED_VERSION,
  upgradeNeededText,
  VERSION_WAIT_MS,
} from "../../../common/base/cluster-version.ts";
import type { ClusterStatus } from "../../../common/wire/api.ts";
import type { Need } from "../../../common/wire/rpc.ts";
import type { CallOptions } from "./call.ts";
import { localError } from "../errors.ts";
import type { Clock, Timers } from "../ports.ts";
import { DELAYS, Retry } from "../retry.ts";

export interface VersionGateOptions {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly closed: AbortSignal;
  readonly defaultDeadlineMs: number;
  readonly readStatus: (options: CallOptions) => Promise<ClusterStatus>;
  /** Resolves when the cluster answers linearizable reads, or throws why it does not. */
  readonly reachQuorum: (options: CallOptions) => Promise<unknown>;
}

export class VersionGate {
  readonly #options: VersionGateOptions;
  /** The highest that the cluster was seen to have. One that serves clients has at least this. */
  #version: number = SERVED_VERSION;

  constructor(options: VersionGateOptions) {
    this.#options = options;
  }

  note({ clusterVersion = 0 }: ClusterStatus): void {
    this.#version = Math.max(this.#version, clusterVersion);
  }

  /** Throws DENIED, by the feature's name. A new cluster is given a moment to raise its version. */
  async require([needed, feature]: Need, options: CallOptions): Promise<void> {
    const { clock, closed, defaultDeadlineMs, reachQuorum, readStatus } = this.#options;
    const endMs = clock.nowMs() + (options.deadlineMs ?? defaultDeadlineMs);
    const left = (): CallOptions => ({
      ...options,
      deadlineMs: Math.max(0, endMs - clock.nowMs()),
    });
    const retry = new Retry(DELAYS.urgent, this.#options, closed);
    let giveUpAtMs: number | undefined;
    while (this.#version < needed) {
      const status = await readStatus(left());
      const { clusterVersion = 0, supportedVersion = 0, versionHolds } = status;
      this.note(status);
      if (clusterVersion >= needed) break;
      if (giveUpAtMs === undefined) {
        // A server that is still replaying its log tells an old version.
        await reachQuorum(left());
        giveUpAtMs = clock.nowMs() + Math.min(VERSION_WAIT_MS, (endMs - clock.nowMs()) / 2);
      }
      if (supportedVersion < needed || clock.nowMs() >= giveUpAtMs) {
        const metadata = { cause: "clusterVersion", feature };
        const message = upgradeNeededText(feature, clusterVersion, needed, versionHolds);
        throw localError("DENIED", message, { metadata });
      }
      await retry.wait();
    }
  }
}
