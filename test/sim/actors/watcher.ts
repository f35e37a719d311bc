/**
 * Watchers: each follows the changes in a scope of its own through a real client, now and then
 * slowly, now and then anew from its last token; the frames are judged by p20-watch.ts.
 */

import { utf8ToBytes } from "../../../src/common/base/bytes.ts";
import { CoordinationError } from "../../../src/library/client/errors.ts";
import type { WatchInput } from "../../../src/library/client/requests.ts";
import { PROGRESS_MS } from "../../../src/directory/server/features/watch/stream.ts";
import { WatchChecker } from "../checkers/p20-watch.ts";
import { type ActorWorld, Party, type PartyOptions } from "./party.ts";

/** So long that progress falls due at a server whose frames wait for room. */
const SLOW_MS_MAX = 2 * PROGRESS_MS;

export class Watcher extends Party {
  readonly #scope: WatchInput;
  /** It takes its time over each frame. */
  readonly isSlow: boolean;
  /** The latest that it has been shown, in this watch or one before. */
  toldTo = 0;
  #checker: WatchChecker;
  #token: Uint8Array | undefined;

  constructor(
    world: ActorWorld,
    options: PartyOptions & {
      readonly scope: WatchInput;
      readonly isSlow: boolean;
    },
  ) {
    super(world, { name: options.name, channels: options.channels });
    this.#scope = options.scope;
    this.isSlow = options.isSlow;
    this.#checker = new WatchChecker(world.oracle, options.scope);
  }

  start(): void {
    this.#follow().catch(this.world.onBug);
  }

  async #follow(): Promise<void> {
    for (;;) {
      const leaving = new AbortController();
      const stop = this.clock.after(this.prng.nextInteger(500, 12_000), () => leaving.abort());
      try {
        await this.#watchUntil(leaving.signal);
      } catch (error) {
        if (!(error instanceof CoordinationError)) throw error;
        this.world.trace.say(`${this.name}: ${error.reason}`);
        // The keyspace may not be there yet; what is no longer kept must be read anew.
        if (error.reason === "COMPACTED") this.#startOver();
      }
      stop();
      await this.clock.passing(this.prng.nextInteger(1, 300));
      if (this.prng.chance(0.2)) this.#startOver();
    }
  }

  async #watchUntil(signal: AbortSignal): Promise<void> {
    const { trace } = this.world;
    const resumeToken = this.#token;
    const failIfCompacted = this.prng.chance(0.3);
    const onInterrupted = (): void => this.#countResume();
    if (resumeToken !== undefined) this.#countResume();
    const everyRevision = this.prng.chance(0.3);
    const input = { ...this.#scope, resumeToken, failIfCompacted, everyRevision };
    for await (const frame of this.client.watch(input, { signal, onInterrupted })) {
      this.#checker.onFrame(frame);
      this.toldTo = Math.max(this.toldTo, frame.header.revision);
      this.#token = frame.resumeToken;
      if (frame.header.serverId === 0) trace.count("framesRelayed");
      if (frame.kind === "snapshot") {
        trace.count(frame.afterCompaction ? "watchCompactions" : "watchSnapshots");
      }
      const isCoalesced = frame.kind === "changes" && frame.revisions[0]?.coalescedAfter;
      if (isCoalesced) trace.count("watchesCoalesced");
      if (!this.isSlow) continue;
      trace.count("slowWatchers");
      await this.clock.passing(this.prng.nextInteger(1, SLOW_MS_MAX));
    }
  }

  #countResume(): void {
    if (this.#token !== undefined) this.world.trace.count("watchResumes");
  }

  #startOver(): void {
    this.#token = undefined;
    this.#checker = new WatchChecker(this.world.oracle, this.#scope);
  }
}

/** Scopes that overlap: everything, one keyspace, a span of it, one storage node. */
export function watchScopes(nodeIds: readonly string[]): readonly WatchInput[] {
  const span = { startKey: utf8ToBytes("f"), endKey: utf8ToBytes("p") };
  return [
    {},
    { keyspace: "space0" },
    { keyspace: "space0", span },
    ...nodeIds.slice(0, 1).map((nodeId) => ({ nodeId })),
  ];
}
