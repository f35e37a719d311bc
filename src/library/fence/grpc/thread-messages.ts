/**
 * What the holder's thread and the one that renews tell each other, as plain data: it is copied on
 * its way.
 */

import type { MessagePort } from "node:worker_threads";
import type { TlsOptions } from "../../client/grpc/index.ts";
import type { RenewalAsk, RenewalWord } from "../renewal/renewal-stand-in.ts";
import type { RenewedSession } from "../renewal/renewal-sender.ts";

/** What the thread is started with. */
export interface ThreadStart {
  readonly endpoints: readonly string[];
  readonly tls: TlsOptions | undefined;
  readonly port: MessagePort;
}

/** `session` counts the sessions of the thread. */
export type ToThread = { readonly session: number } & (
  | ({ readonly kind: "open" } & Pick<RenewedSession, "owner" | "group">)
  | { readonly kind: "ask"; readonly ask: RenewalAsk }
  | { readonly kind: "stop" }
);

export interface FromThread {
  readonly session: number;
  readonly word: RenewalWord;
}
