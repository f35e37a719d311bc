// A renewal thread on virtual time, for a seat of a fake directory.
import { RemoteSender } from "../../../src/library/fence/renewal/remote-sender.ts";
import {
  DirectSender,
  type OpenSender,
} from "../../../src/library/fence/renewal/renewal-sender.ts";
import {
  RenewalStandIn,
  type RenewalWord,
  type StandInRenewal,
} from "../../../src/library/fence/renewal/renewal-stand-in.ts";
import type { ProcessClock } from "../../kit/virtual/process-clock.ts";
import { ADDRESSES, type FakeDirectory } from "./fake-directory.ts";

/** The thread, without one: words between the two are copied, and wait while the seat is busy. */
export function threadOf(directory: FakeDirectory, own: ProcessClock): OpenSender {
  const { clock } = directory;
  let nonce = 0;
  return (session, onRenewed) => {
    const inbox: RenewalWord[] = [];
    const catchUp = (): boolean => {
      const words = inbox.splice(0);
      for (const word of words) sender.hear(word);
      return words.length > 0;
    };
    const client = directory.network.client(ADDRESSES);
    const standIn = new RenewalStandIn({
      clock,
      timers: clock,
      post: (word) => {
        inbox.push(structuredClone(word));
        own.enter(catchUp);
      },
      openSender: (onAnswer) =>
        new DirectSender<StandInRenewal>(
          { ...session, client, clock, freshNonce: () => ++nonce },
          onAnswer,
        ),
    });
    const sender = new RemoteSender({
      ...session,
      common: clock,
      onRenewed,
      ask: (ask) => void standIn.onAsk(structuredClone(ask)),
      catchUp,
    });
    return sender;
  };
}
