/** Servers that publish revocation lists to a feed, in virtual time. */

import { Revocations, unlessKnown } from "../../../src/common/tls/revocations.ts";
import type { Header, RevocationsAnswer } from "../../../src/common/wire/api.ts";
import { localError } from "../../../src/library/client/errors.ts";
import { ASK_EVERY_MS, RevocationFeed } from "../../../src/library/client/grpc/revocation-feed.ts";
import { VirtualClock } from "../../../src/testing/index.ts";

export class Publisher {
  readonly clock = new VirtualClock();
  readonly answers: RevocationsAnswer[] = [];
  readonly warnings: object[] = [];
  /** The server that answers, and its file. */
  serverId = 1;
  text = "";
  trouble: "unavailable" | "silent" | "refusing" | undefined;
  readonly feed = new RevocationFeed({
    ask: ({ knownDigests }) => this.#answer(knownDigests),
    clock: this.clock,
    timers: this.clock,
    onRefused: (fields) => void this.warnings.push(fields),
  });

  /** Resolves when the feed has asked again. */
  async publish(text: string, serverId = this.serverId): Promise<void> {
    Object.assign(this, { text, serverId });
    void this.feed.whenTried();
    await this.clock.advance(ASK_EVERY_MS);
  }

  async #answer(knownDigests: readonly string[]): Promise<RevocationsAnswer> {
    if (this.trouble === "silent") await new Promise(() => {});
    if (this.trouble) throw localError(this.trouble === "refusing" ? "INVALID" : "TRANSIENT", "no");
    const list = new Revocations();
    list.replace(this.text, "revoked");
    const header = { serverId: this.serverId } as Header;
    const answer = { header, ...unlessKnown(list.published, knownDigests) };
    this.answers.push(answer);
    return answer;
  }
}
