// The start of a storage node that the CLI runs. It waits for the servers' DNS name, for the
// cluster and for its node id, says once what it waits for, and ends quietly on a signal.
import type { Logger } from "../../../directory/replica/ports.ts";
import { CoordinationError } from "../../../library/client/errors.ts";
import type { WaitOptions } from "../../../library/client/until-available.ts";
import { linkAborts } from "../../../library/client/wait.ts";
import type { CliContext } from "../../context.ts";
import type { Connection, Interrupt, VerbWorld } from "../../verb-world.ts";

const RESOLVE_AGAIN_MS = 500;

export class NodeStart {
  readonly #context: CliContext;
  readonly #announced = new Set<string>();
  readonly #logger: Logger | undefined;

  /** With `-o json` a note prints nothing, so a process that has a log says it there. */
  constructor(context: CliContext, logger?: Logger) {
    this.#context = context;
    this.#logger = logger && context.options.output === "json" ? logger : undefined;
  }

  /** Like `withConnection`, but waits while an `srv:` name has no records. */
  async withConnection(
    world: VerbWorld,
    run: (connection: Connection) => Promise<void>,
  ): Promise<void> {
    const connection = await this.#connect(world);
    if (connection !== undefined) await run(connection).finally(() => connection.client.close());
  }

  /** Resolves to undefined if the node was interrupted before it had registered. */
  async register<Node>(
    interrupted: AbortSignal,
    start: (waiting: WaitOptions) => Promise<Node>,
  ): Promise<Node | undefined> {
    // A registered node must hand its ranges over, so a later interruption must not abort it.
    const link = linkAborts(interrupted);
    try {
      return await start({ wait: true, signal: link.signal, onWait: (why) => this.#announce(why) });
    } catch (error) {
      if (error instanceof CoordinationError && interrupted.aborted) return undefined;
      throw error;
    } finally {
      link.release();
    }
  }

  async #connect(world: VerbWorld): Promise<Connection | undefined> {
    let interrupt: Interrupt | undefined;
    const isInterrupted = (): boolean => interrupt?.signal.aborted === true;
    try {
      while (!isInterrupted()) {
        try {
          const connection = await world.connect(this.#context);
          if (!isInterrupted()) return connection;
          connection.client.close();
        } catch (error) {
          if (!(error instanceof CoordinationError) || error.reason !== "TRANSIENT") throw error;
          interrupt ??= world.catchInterrupt();
          this.#announce(error);
          await world.sleep(RESOLVE_AGAIN_MS);
        }
      }
      return undefined;
    } finally {
      interrupt?.dispose();
    }
  }

  #announce({ reason, refusal }: CoordinationError): void {
    const what = reason === "NODE_ID_TAKEN" ? "the node id" : "the cluster";
    if (this.#announced.has(what)) return;
    this.#announced.add(what);
    this.#context.note(`waiting for ${what}: ${refusal.message}`);
    this.#logger?.warn("waiting", { for: what, why: refusal.message });
  }
}
