/**
 * The called side of Peer.ForwardMany: hands the commands of one stream to the server and sends
 * their answers back in batches. A command counts as abandoned once the caller has cancelled it or
 * the stream has broken, so that it is dropped if it still waits in front of the log.
 */

import type { ServerDuplexStream } from "@grpc/grpc-js";
import type { ServerId } from "../../../common/base/brands.ts";
import type { ForwardAnswer, ForwardCall, Timers } from "../../replica/ports.ts";
import type {
  ForwardedAnswer,
  ForwardedAnswers,
  ForwardedCommand,
  ForwardedCommands,
} from "../wire/forward-many.ts";
import { Flaw } from "../../../common/wire/protobuf/codec.ts";
import type { Refusal } from "../connect/handshake.ts";
import { BatchWriter, ITEM_BYTES } from "./batch-writer.ts";

export type OnForward = (from: ServerId, call: ForwardCall) => Promise<ForwardAnswer>;
export type ForwardsCall = ServerDuplexStream<ForwardedCommands | Flaw, ForwardedAnswers>;

export interface ForwardReceiverOptions {
  readonly call: ForwardsCall;
  readonly timers: Timers;
  readonly frameBytesMax: number;
  /** Asked of every batch, because a peer can be removed while its stream is open. */
  readonly refusalOf: (
    batch: ForwardedCommands | Flaw,
  ) => Pick<Refusal, "code" | "details"> | undefined;
  readonly onForward: OnForward;
  readonly onEnd: () => void;
}

const SHUTTING_DOWN = { kind: "failed", outcome: "notApplied", reason: "shuttingDown" } as const;

export class ForwardReceiver {
  readonly #options: ForwardReceiverOptions;
  readonly #writer: BatchWriter<ForwardedAnswers>;
  /** The unanswered commands, and whether the caller still waits for each. */
  readonly #isWanted = new Map<number, boolean>();
  readonly #answers: ForwardedAnswer[] = [];
  #isDraining = false;
  #isEnded = false;

  constructor(options: ForwardReceiverOptions) {
    this.#options = options;
    const { call, timers } = options;
    this.#writer = new BatchWriter({ stream: call, timers, take: () => this.#take() });
    call.on("data", (batch: ForwardedCommands | Flaw) => this.#receive(batch));
    call.on("end", () => this.drain());
    call.on("error", () => this.#end());
    call.on("cancelled", () => this.#end());
  }

  /** Rejects further commands, and ends the stream when the earlier ones are answered. */
  drain(): void {
    this.#isDraining = true;
    this.#writer.wake();
  }

  #receive(batch: ForwardedCommands | Flaw): void {
    if (this.#isEnded) return;
    const { call, refusalOf } = this.#options;
    const refusal = refusalOf(batch);
    if (refusal !== undefined || batch instanceof Flaw) {
      call.emit("error", refusal);
      return;
    }
    for (const id of batch.cancelledIds) if (this.#isWanted.has(id)) this.#isWanted.set(id, false);
    for (const command of batch.commands) this.#handOn(batch.fromServer, command);
    for (const probe of batch.probes) this.#handOn(batch.fromServer, probe.call, probe.method);
  }

  #handOn(from: ServerId, one: ForwardedCommand, method?: string): void {
    const { id, group, command, timeoutMs, mayRelay } = one;
    if (this.#isDraining) return this.#answer(id, SHUTTING_DOWN);
    this.#isWanted.set(id, true);
    const isAbandoned = (): boolean => this.#isWanted.get(id) !== true;
    const plain = { group, command, timeoutMs, mayRelay, isAbandoned };
    const forwarded = method === undefined ? plain : { ...plain, method };
    // A rejection is a bug of the handler and reaches the process as one: it is not caught here.
    void this.#options.onForward(from, forwarded).then((answer) => this.#answer(id, answer));
  }

  #answer(id: number, answer: ForwardAnswer): void {
    if (this.#isEnded) return;
    this.#isWanted.delete(id);
    this.#answers.push({ id, answer });
    this.#writer.wake();
  }

  #take(): ForwardedAnswers | undefined {
    if (this.#isEnded) return undefined;
    let [count, bytes] = [0, 0];
    for (const { answer } of this.#answers) {
      if (bytes >= this.#options.frameBytesMax) break;
      bytes += ITEM_BYTES + (answer.kind === "applied" ? answer.result.length : 0);
      count++;
    }
    if (count > 0) return { answers: this.#answers.splice(0, count) };
    if (this.#isDraining && this.#isWanted.size === 0) {
      this.#end();
      this.#options.call.end();
    }
    return undefined;
  }

  #end(): void {
    this.#isEnded = true;
    this.#isWanted.clear();
    this.#options.onEnd();
  }
}
