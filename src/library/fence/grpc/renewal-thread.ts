/**
 * A thread that renews a seat's sessions, so that a busy process does not lose its leases: its
 * connections are its own, and it goes on by itself when the holder's thread is late. What is said
 * between the two: renewal-stand-in.ts there, remote-sender.ts here.
 */

import { existsSync } from "node:fs";
import {
  MessageChannel,
  type MessagePort,
  receiveMessageOnPort,
  Worker,
} from "node:worker_threads";
import { type OptionCheck, optionCheck } from "../../../common/base/text/unknown-options.ts";
import type { TlsOptions } from "../../client/grpc/index.ts";
import { onAbort } from "../../client/wait.ts";
import { RemoteSender } from "../renewal/remote-sender.ts";
import type {
  OnRenewed,
  OpenSender,
  RenewalSender,
  RenewedSession,
} from "../renewal/renewal-sender.ts";
import { commonClock } from "./common-clock.ts";
import type { FromThread, ThreadStart, ToThread } from "./thread-messages.ts";

const warnOfUnknown: OptionCheck = optionCheck<
  NonNullable<Parameters<typeof startRenewalThread>[1]>
>("startRenewalThread", { tls: true });

/** A worker thread that sends lease renewals. */
export interface RenewalThread {
  /** Pass it as {@link SeatOptions.openSender}. */
  readonly openSender: OpenSender;
  /** Stops the thread. Call it after the last seat that uses it has closed. */
  close(): Promise<void>;
}

/**
 * Starts a thread that sends the renewals of this process's seats. `endpoints` are one or more
 * host:port addresses, from which it discovers the other servers. The thread does not keep the
 * process alive. If it crashes, so does the process.
 */
export function startRenewalThread(
  endpoints: readonly string[],
  options: { readonly tls?: TlsOptions | undefined } = {},
): RenewalThread {
  warnOfUnknown(options);
  const { tls } = options;
  const { port1: port, port2 } = new MessageChannel();
  const start: ThreadStart = { endpoints, tls, port: port2 };
  const worker = new Worker(workerFile(), {
    workerData: start,
    transferList: [port2],
  });
  const senders = new ThreadSenders(port);
  port.unref();
  worker.unref();
  return {
    openSender: (session, onRenewed) => senders.open(session, onRenewed),
    close: async () => {
      port.close();
      await worker.terminate();
    },
  };
}

/** The worker is run as this file is: compiled, or as it was written. */
function workerFile(): URL {
  // A CommonJS bundle may have no URL.
  const own = import.meta.url as string | undefined;
  const name = own?.endsWith(".ts") === true ? "renewal-worker.ts" : "renewal-worker.js";
  const file = own === undefined ? undefined : new URL(name, own);
  if (file !== undefined && existsSync(file)) return file;
  throw new Error('a renewal thread cannot start from a bundle; mark "cadastre" as external');
}

/** Those of one thread, by the numbers of their sessions. */
class ThreadSenders {
  readonly #port: MessagePort;
  readonly #senders: RemoteSender[] = [];

  constructor(port: MessagePort) {
    this.#port = port;
    port.on("message", (message: FromThread) => this.#hear(message));
  }

  open(renewed: RenewedSession, onRenewed: OnRenewed): RenewalSender {
    const session = this.#senders.length;
    const post = (message: ToThread): void => this.#port.postMessage(message);
    const { group, owner, stopped } = renewed;
    post({ kind: "open", session, group, owner });
    onAbort(stopped, () => post({ kind: "stop", session }));
    const sender = new RemoteSender({
      ...renewed,
      common: commonClock,
      onRenewed,
      ask: (ask) => post({ kind: "ask", session, ask }),
      catchUp: () => this.#catchUp(),
    });
    this.#senders.push(sender);
    return sender;
  }

  /** What lies in the port is heard at once, and not when the loop comes to it. */
  #catchUp(): boolean {
    let hasHeard = false;
    for (;;) {
      const received = receiveMessageOnPort(this.#port);
      if (received === undefined) return hasHeard;
      this.#hear(received.message as FromThread);
      hasHeard = true;
    }
  }

  #hear({ session, word }: FromThread): void {
    this.#senders[session]?.hear(word);
  }
}
