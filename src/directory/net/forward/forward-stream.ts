/**
 * The calling side of Peer.ForwardMany: commands for one peer, in batches on one stream. A unary
 * call per command cost the forwarding server about three times the CPU of serving the client.
 *
 * A command that has not been written yet is certainly not applied, and is dropped when its caller
 * gives up. After that, the peer is told of a cancellation, and every failure is "unknown".
 */

import type { ClientDuplexStream } from "@grpc/grpc-js";
import type { ServerId } from "../../../common/base/brands.ts";
import type { ForwardAnswer, ForwardCall, ForwardFailure } from "../../replica/ports.ts";
import type {
  ForwardedAnswers,
  ForwardedCommand,
  ForwardedCommands,
} from "../wire/forward-many.ts";
import { TIMEOUT_MS_MAX } from "../wire/peer-forward.ts";
import { Flaw } from "../../../common/wire/protobuf/codec.ts";
import { localIds } from "../connect/handshake.ts";
import type { NetworkContext } from "../stream/peer-link.ts";
import { BatchWriter, ITEM_BYTES } from "./batch-writer.ts";

/** How often deadlines and cancellations are checked. One timer serves all commands. */
const SWEEP_MS = 20;

export type ForwardManyCall = ClientDuplexStream<ForwardedCommands, ForwardedAnswers | Flaw>;

interface Open {
  readonly id: number;
  readonly call: ForwardCall;
  readonly deadlineMs: number;
  readonly settle: (answer: ForwardAnswer) => void;
  state: "waiting" | "sent" | "cancelled";
}

export class ForwardStream {
  readonly #peer: ServerId;
  readonly #call: ForwardManyCall;
  readonly #context: NetworkContext;
  readonly #writer: BatchWriter<ForwardedCommands>;
  readonly #open = new Map<number, Open>();
  readonly #urgent = new Set<Open>();
  readonly #ordinary = new Set<Open>();
  #cancelledIds: number[] = [];
  #lastId = 0;
  #cancelSweep: (() => void) | undefined;
  #isEnded = false;
  #isRetired = false;

  constructor(peer: ServerId, call: ForwardManyCall, context: NetworkContext) {
    this.#peer = peer;
    this.#call = call;
    this.#context = context;
    const { timers } = context;
    this.#writer = new BatchWriter({ stream: call, timers, take: () => this.#take() });
    call.on("data", (batch: ForwardedAnswers | Flaw) => this.#receive(batch));
    call.on("error", () => this.end("unreachable"));
    call.on("end", () => this.end("unreachable"));
  }

  get isEnded(): boolean {
    return this.#isEnded;
  }

  forward(call: ForwardCall): Promise<ForwardAnswer> {
    return new Promise((settle) => {
      const deadlineMs = this.#context.clock.nowMs() + call.timeoutMs;
      const open: Open = { id: ++this.#lastId, call, deadlineMs, settle, state: "waiting" };
      this.#open.set(open.id, open);
      (call.isUrgent === true ? this.#urgent : this.#ordinary).add(open);
      this.#writer.wake();
      this.#planSweep();
    });
  }

  /** Ends the stream as soon as its commands have ended. */
  retire(): void {
    this.#isRetired = true;
    this.#planSweep();
  }

  end(reason: ForwardFailure): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#cancelSweep?.();
    this.#cancelledIds = [];
    for (const open of this.#open.values()) this.#fail(open, reason);
    this.#call.cancel();
  }

  #take(): ForwardedCommands | undefined {
    const { clock, tuning } = this.#context;
    const nowMs = clock.nowMs();
    const commands: ForwardedCommand[] = [];
    const probes: ForwardedCommands["probes"][number][] = [];
    let bytes = 0;
    for (const waiting of [this.#urgent, this.#ordinary]) {
      for (const open of waiting) {
        if (bytes >= tuning.frameBytesMax) break;
        const { group, command, mayRelay = false, isAbandoned, method } = open.call;
        const timeoutMs = Math.min(Math.ceil(open.deadlineMs - nowMs), TIMEOUT_MS_MAX);
        if (timeoutMs <= 0 || isAbandoned?.() === true) {
          this.#fail(open, "deadlineExceeded");
          continue;
        }
        waiting.delete(open);
        open.state = "sent";
        const call = { id: open.id, group, command, timeoutMs, mayRelay };
        if (method === undefined) commands.push(call);
        else probes.push({ call, method });
        bytes += ITEM_BYTES + command.length;
      }
    }
    if (commands.length + probes.length + this.#cancelledIds.length === 0) return undefined;
    const { from: fromServer, to: toServer, ...ids } = localIds(this.#context, this.#peer);
    const cancelledIds = this.#cancelledIds.splice(0);
    return { ...ids, fromServer, toServer, commands, cancelledIds, probes };
  }

  #receive(batch: ForwardedAnswers | Flaw): void {
    if (batch instanceof Flaw) {
      const fields = { peer: this.#peer, problem: `${batch.field}: ${batch.problem}` };
      this.#context.logLimit.warn("forwardReplyInvalid", String(this.#peer), fields);
      this.end("unreachable");
      return;
    }
    for (const { id, answer } of batch.answers) {
      const open = this.#open.get(id);
      if (open !== undefined) this.#settle(open, answer);
    }
    if (this.#open.size > 0 || this.#isRetired) return;
    // An idle server would wake up once more after each probe.
    this.#cancelSweep?.();
    this.#cancelSweep = undefined;
  }

  #planSweep(): void {
    this.#cancelSweep ??= this.#context.timers.after(SWEEP_MS, () => {
      this.#cancelSweep = undefined;
      const nowMs = this.#context.clock.nowMs();
      for (const open of this.#open.values()) this.#sweep(open, nowMs);
      if (this.#cancelledIds.length > 0) this.#writer.wake();
      if (this.#open.size > 0) this.#planSweep();
      else if (this.#isRetired) this.end("unreachable");
    });
  }

  /** A late command is cancelled, too: the peer counts its time only from when it reads it. */
  #sweep(open: Open, nowMs: number): void {
    const isLate = open.deadlineMs <= nowMs;
    if (!isLate && open.call.isAbandoned?.() !== true) return;
    if (open.state === "sent") {
      open.state = "cancelled";
      this.#cancelledIds.push(open.id);
    }
    if (isLate || open.state === "waiting") this.#fail(open, "deadlineExceeded");
  }

  #fail(open: Open, reason: ForwardFailure): void {
    const outcome = open.state === "waiting" ? "notApplied" : "unknown";
    this.#settle(open, { kind: "failed", outcome, reason });
  }

  #settle(open: Open, answer: ForwardAnswer): void {
    this.#open.delete(open.id);
    if (open.state === "waiting" && !this.#ordinary.delete(open)) this.#urgent.delete(open);
    open.settle(answer);
  }
}
