/**
 * The thread that renews: a client with connections of its own, and for each session the core that
 * says what is sent when. A failure that is no answer ends the thread, and with it the process.
 */

import { workerData } from "node:worker_threads";
import { defined } from "../../../common/base/assert.ts";
import { tlsFilesOf } from "../../../common/tls/tls-files.ts";
import { connect, processTimers as timers } from "../../client/grpc/process-client.ts";
import { freshNonce } from "../process/fresh-nonce.ts";
import { DirectSender } from "../renewal/renewal-sender.ts";
import { RenewalStandIn, type StandInRenewal } from "../renewal/renewal-stand-in.ts";
import { commonClock } from "./common-clock.ts";
import type { FromThread, ThreadStart, ToThread } from "./thread-messages.ts";

interface OpenSession {
  readonly standIn: RenewalStandIn;
  readonly stopping: AbortController;
}

const { endpoints, tls, port } = workerData as ThreadStart;
// The main thread has the same files and the application's logger, so it reports their expiry.
if (tls !== undefined) tlsFilesOf(tls).onExpired = () => {};
const client = connect(endpoints, { tls });
const sessions = new Map<number, OpenSession>();

port.on("message", (message: ToThread) => {
  const { session } = message;
  if (message.kind === "open") {
    sessions.set(session, openSession(message));
    return;
  }
  const { standIn, stopping } = defined(sessions.get(session), "a session is opened first");
  if (message.kind === "ask") {
    void standIn.onAsk(message.ask);
    return;
  }
  standIn.stop();
  stopping.abort();
});

function openSession({
  group,
  owner,
  session,
}: Extract<ToThread, { readonly kind: "open" }>): OpenSession {
  const stopping = new AbortController();
  const stopped = stopping.signal;
  const standIn = new RenewalStandIn({
    clock: commonClock,
    timers,
    post: (word) => port.postMessage({ session, word } satisfies FromThread),
    openSender: (onRenewed) => {
      const renewed = { client, clock: commonClock, freshNonce, group, owner, stopped };
      return new DirectSender<StandInRenewal>(renewed, onRenewed);
    },
  });
  return { standIn, stopping };
}
