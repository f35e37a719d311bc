// An automatically placed keyspace with nodes that record what their application sees.
import { failed } from "../../../src/index.ts";
import type {
  ForwardTarget,
  JoinOptions,
  KeyspaceOptions,
  Refusal,
  Result,
  Routes,
} from "../../../src/index.ts";
import { refusal } from "../../../src/library/client/index.ts";
import { MemoryStore } from "../../../src/testing/index.ts";
import { World } from "../../kit/virtual/world.ts";

export class Application extends World {
  readonly log: string[] = [];
  readonly warnings: string[] = [];
  #routes!: Routes;
  #isLocal = false;

  static async start(keyspace: KeyspaceOptions = {}) {
    const app = new Application();
    await app.keyspace({ placement: "auto", data: "shared", kind: "range", ...keyspace });
    app.#isLocal = keyspace.data === "local";
    app.#routes = await app.cadastre.routes("kv");
    return app;
  }

  /** With `flushMs`, the node logs its events and has a `releasing` listener that takes so long. */
  async add(id: string, options: Partial<JoinOptions> & { flushMs?: number } = {}) {
    const mover = this.#isLocal ? new MemoryStore() : undefined;
    const { flushMs, ...join } = options;
    const node = await this.join(id, { dataDir: id, mover, ...join });
    this.nodes.set(
      id,
      node.on("warning", ({ message }) => this.warnings.push(message)),
    );
    if (flushMs === undefined) return node;
    const flush: () => unknown = async () => {
      this.log.push(`${id} releasing`);
      await this.pass(flushMs);
      this.log.push(`${id} flushed`);
    };
    return node.on("releasing", flush).on("acquired", ({ signal }) => {
      this.log.push(`${id} acquired`);
      signal.addEventListener("abort", () => this.log.push(`${id} aborted`));
    });
  }

  /** A routed write whose handler takes `ms`. Returns the nodes that ran it, and who answered. */
  async call(key: string, ms: number, options = {}) {
    const [runs, startMs] = [[] as string[], this.clock.nowMs()];
    const send = async ({ claim, nodeId }: ForwardTarget): Promise<Result<string, Refusal>> => {
      await this.pass(1);
      const handler = async () => (runs.push(nodeId), await this.pass(ms), nodeId);
      const answer = await this.nodes
        .get(nodeId)
        ?.run(claim, handler, { forward: send, ...options });
      return answer ?? failed(refusal("TRANSIENT", "gone"));
    };
    const { value } = await this.#routes.withOwner(key, send, { deadlineMs: 60_000 });
    return { runs, by: value, delayMs: this.clock.nowMs() - startMs - ms };
  }
}
