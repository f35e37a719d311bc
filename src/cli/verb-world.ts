// What the verbs that talk to the directory take from the world beside the context: the
// connection, Ctrl-C, input, and the wall clock. Tests hand in their own; the process's is in
// connect.ts.
import type { Logger } from "../directory/replica/ports.ts";
import type { ChannelFactory } from "../library/client/channel.ts";
import type { CallOptions } from "../library/client/calls/call.ts";
import type { Client } from "../library/client/client.ts";
import type { TlsOptions } from "../common/tls/tls-files.ts";
import type { CliContext } from "./context.ts";

/** The directory, as one run of the CLI reaches it. */
export interface Connection {
  readonly client: Client;
  /** Where to begin; the client learns of other servers by itself. */
  readonly endpoints: readonly string[];
  /** For other clients of the same cluster. */
  readonly tls?: TlsOptions | undefined;
  /** For what must ask one certain server. */
  readonly channels: ChannelFactory;
}

export interface Interrupt {
  /** Aborted at the first request to stop. */
  readonly signal: AbortSignal;
  dispose(): void;
}

export interface VerbWorld {
  /** Throws a CliError when no server is known. Nothing is sent yet. */
  connect(context: CliContext): Promise<Connection>;
  /**
   * From now on, until disposed, requests to stop go here and don't end the process. A service
   * gives its log, and then survives SIGHUP unless it writes to a terminal or has just lost one.
   */
  catchInterrupt(serviceLog?: Pick<Logger, "warn">): Interrupt;
  /** The file's bytes in chunks, or those of the standard input for "-". Throws a CliError. */
  readInput(path: string, context: CliContext): Iterable<Uint8Array>;
  /** Asks on the terminal, and resolves to the line that is typed. undefined: there is none. */
  ask(question: string): Promise<string | undefined>;
  wallNow(): Date;
  /** Waits before something is looked at again. */
  sleep(ms: number): Promise<void>;
}

/** Runs with a connection that is closed afterwards. */
export async function withConnection<T>(
  world: Pick<VerbWorld, "connect">,
  context: CliContext,
  run: (connection: Connection, options: CallOptions) => Promise<T>,
): Promise<T> {
  const connection = await world.connect(context);
  try {
    return await run(connection, { deadlineMs: context.options.timeoutMs });
  } finally {
    connection.client.close();
  }
}
