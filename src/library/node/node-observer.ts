/**
 * Log lines, spans and metrics for one storage node or worker: its requests, its changes of
 * ownership, and the state of its leases. Range boundaries are keys, so they are never recorded.
 */

import { type ObservableCallback, ROOT_CONTEXT, SpanKind } from "@opentelemetry/api";
import type { Result } from "../../common/base/result.ts";
import type { EventRange, SeatEvent } from "../fence/seat-events.ts";
import type { Refusal } from "../../common/wire/api.ts";
import type { Claim } from "../request/claim.ts";
import type { Host } from "../host/host.ts";
import type { AllEvents } from "../node/ranges/participants.ts";
import { activeInstruments, type Instruments } from "../observe/instruments.ts";
import { Quota } from "../observe/quota.ts";
import {
  activeTracer,
  endSpan,
  parentOf,
  type RequestHeaders,
  startSpan,
  within,
} from "../observe/tracing.ts";
import type { PlainCount } from "../../common/tls/plain-connections.ts";
import { shownError } from "../observe/shown-error.ts";
import type { Log } from "../observe/log.ts";

const LEASE_TROUBLES = {
  suspect: "lease renewal overdue",
  affine: "serving without a lease",
  expired: "lease expired",
} as const;

/** For each kind of change. All kinds together stay within the SDK's default queue of 2,048. */
const SPANS_PER_PERIOD = 256;

type Range = Pick<EventRange, "keyspace" | "rangeId" | "epoch">;
/** Resolves with the error of a listener that has failed. */
type Listeners = () => Promise<Error | undefined>;
type Request<Value> = () => Promise<Result<Value, Refusal>>;
type Enqueue<Value> = (request: Request<Value>) => Promise<Result<Value, Refusal>>;

/** What is known of a request before it is checked. */
export interface Arrival {
  /** HTTP headers or gRPC metadata. */
  readonly headers?: RequestHeaders | undefined;
  /** For a request without headers. */
  readonly claim?: Pick<Claim, "keyspace" | "key" | "operationId"> | undefined;
}

export class NodeObserver {
  /** The counts of the transfer port, if the node has one and a certificate. */
  plain: PlainCount | undefined;
  readonly #host: Pick<Host, "clock" | "log">;
  readonly #nodeId: string;
  readonly #listRanges: () => readonly Range[];
  readonly #spans: Quota;
  /** Only keyspaces that this node was granted become labels, since callers can send any name. */
  readonly #keyspaces = new Set<string>();
  #instruments: Instruments | undefined;
  #loggedPlain: PlainCount = { open: 0, total: 0 };

  constructor(
    host: Pick<Host, "clock" | "log">,
    nodeId: string,
    listRanges: () => readonly Range[],
  ) {
    this.#host = host;
    this.#nodeId = nodeId;
    this.#listRanges = listRanges;
    this.#spans = new Quota(host.clock, SPANS_PER_PERIOD);
  }

  /** Renewals are events too, so even an idle node soon notices a newly registered SDK. */
  onSeatEvent(event: SeatEvent): void {
    const instruments = event.kind === "stopped" ? undefined : activeInstruments();
    if (instruments !== this.#instruments) {
      this.#instruments?.ranges.removeCallback(this.#countRanges);
      instruments?.ranges.addCallback(this.#countRanges);
      this.#instruments?.plainOpen.removeCallback(this.#countPlainOpen);
      instruments?.plainOpen.addCallback(this.#countPlainOpen);
      this.#instruments?.plainTotal.removeCallback(this.#countPlainTotal);
      instruments?.plainTotal.addCallback(this.#countPlainTotal);
      this.#instruments = instruments;
    }
    this.#logPlain();
    if (event.kind === "granted") this.#keyspaces.add(event.keyspace);
    if (event.kind === "expired") instruments?.expiries.add(1, this.#labels(event.keyspace));
    if (this.#host.log !== undefined) logSeatEvent(this.#host.log, this.#nodeId, event);
  }

  onKeyspaceGone(keyspace: string): void {
    this.#keyspaces.delete(keyspace);
  }

  /** `detail` undefined: the range passes `isHealthy` again. */
  onHealth({ keyspace, rangeId }: Range, detail: string | undefined): void {
    const fields = { nodeId: this.#nodeId, keyspace, rangeId, detail };
    if (detail === undefined) this.#host.log?.write("info", "range healthy", fields);
    else this.#host.log?.write("warn", "range unhealthy", fields);
  }

  /** Returns false if there is no logger. */
  warn(error: Error): boolean {
    this.#host.log?.write("warn", "node warning", { nodeId: this.#nodeId, err: shownError(error) });
    return this.#host.log !== undefined;
  }

  /** Calls `enqueue` with `request`, which then runs inside the span of this arrival. */
  request<Value>(
    arrival: Arrival,
    request: Request<Value>,
    enqueue: Enqueue<Value>,
  ): Promise<Result<Value, Refusal>> {
    return this.#isObserved ? this.#observeRequest(arrival, request, enqueue) : enqueue(request);
  }

  /** Runs the listeners of an event. A split or merge is recorded under its first new range. */
  change(
    name: keyof AllEvents,
    [subject]: AllEvents[keyof AllEvents],
    listeners: Listeners,
  ): ReturnType<Listeners> {
    if (!this.#isObserved || subject === undefined || subject instanceof Error) return listeners();
    const range = "after" in subject ? subject.after[0] : subject;
    return range === undefined ? listeners() : this.#observeChange(name, range, listeners);
  }

  get #isObserved(): boolean {
    return (this.#host.log ?? activeTracer() ?? activeInstruments()) !== undefined;
  }

  async #observeRequest<Value>(
    { claim, headers = {} }: Arrival,
    request: Request<Value>,
    enqueue: Enqueue<Value>,
  ): Promise<Result<Value, Refusal>> {
    const { clock, log } = this.#host;
    const startMs = clock.nowMs();
    const keyspace = claim?.keyspace ?? String(headers["cadastre-keyspace"]);
    const known = this.#keyspaces.has(keyspace) ? keyspace : undefined;
    const parent = activeTracer() && parentOf(headers);
    const span =
      parent &&
      startSpan(
        "cadastre.serve",
        { kind: SpanKind.SERVER, attributes: this.#labels(known) },
        parent,
      );
    let reason: string | undefined = "exception";
    let detail: string | undefined;
    const started: Request<Value> = () => {
      // From here on a rejection may be in the application's words, which can quote the key.
      detail = "the handler, the key's serial queue or the next owner has rejected the request";
      return request();
    };
    try {
      const result = await enqueue(parent ? within(span, parent, started) : started);
      reason = result.ok ? undefined : result.error.reason;
      if (result.ok) return result;
      const fields = { nodeId: this.#nodeId, keyspace: known, reason };
      if (reason === "OVERLOADED" && result.error.metadata["cause"] !== "left")
        log?.write("warn", "node overloaded", {
          ...fields,
          detail: detail ?? result.error.message,
        });
      else log?.write("debug", "request rejected", fields);
      return result;
    } finally {
      const seconds = (clock.nowMs() - startMs) / 1_000;
      activeInstruments()?.served.record(seconds, this.#labels(known, reason));
      endSpan(span, reason);
    }
  }

  async #observeChange(
    name: string,
    { epoch, keyspace, rangeId }: Omit<Range, "epoch"> & { readonly epoch?: number },
    listeners: Listeners,
  ): ReturnType<Listeners> {
    const { clock, log } = this.#host;
    const startMs = clock.nowMs();
    log?.write("info", `range ${name}`, { nodeId: this.#nodeId, keyspace, rangeId, epoch });
    const range = { "cadastre.range.id": rangeId, "cadastre.epoch": epoch };
    const options = { root: true, attributes: { ...this.#labels(keyspace), ...range } };
    const span = this.#spans.take(name) ? startSpan(`cadastre.range.${name}`, options) : undefined;
    const error = await within(span, ROOT_CONTEXT, listeners)();
    const errorType = error && "exception";
    const labels = { ...this.#labels(keyspace, errorType), "cadastre.change": name };
    activeInstruments()?.changes.record((clock.nowMs() - startMs) / 1_000, labels);
    endSpan(span, errorType);
    return error;
  }

  readonly #countRanges: ObservableCallback = (gauge) => {
    const counts = new Map([...this.#keyspaces].map((keyspace) => [keyspace, 0]));
    for (const { keyspace } of this.#listRanges()) {
      counts.set(keyspace, (counts.get(keyspace) ?? 0) + 1);
    }
    for (const [keyspace, count] of counts) gauge.observe(count, this.#labels(keyspace));
  };

  readonly #countPlainOpen: ObservableCallback = (gauge) => {
    if (this.plain !== undefined) gauge.observe(this.plain.open, this.#labels(undefined));
  };

  readonly #countPlainTotal: ObservableCallback = (counter) => {
    if (this.plain !== undefined) counter.observe(this.plain.total, this.#labels(undefined));
  };

  /** Gives the same counts to an operator who collects no metrics from the node. */
  #logPlain(): void {
    const { open, total } = this.plain ?? this.#loggedPlain;
    if (open === this.#loggedPlain.open && total === this.#loggedPlain.total) return;
    this.#loggedPlain = { open, total };
    this.#host.log?.write("info", "plain connections", { nodeId: this.#nodeId, open, total });
  }

  #labels(keyspace: string | undefined, errorType?: string): Record<string, string> {
    return {
      "cadastre.node.id": this.#nodeId,
      ...(keyspace && { "cadastre.keyspace": keyspace }),
      ...(errorType && { "error.type": errorType }),
    };
  }
}

// The log lines for a node's registration and leases. Each names its fields, because the events
// also carry range boundaries and messages that quote them.

function logSeatEvent(log: Log, nodeId: string, event: SeatEvent): void {
  if (event.kind === "registered") {
    log.write("info", "node registered", { nodeId, incarnation: event.incarnation });
  } else if (event.kind === "suspect" || event.kind === "affine" || event.kind === "expired") {
    const { epoch, keyspace, rangeId } = event;
    log.write("warn", LEASE_TROUBLES[event.kind], { nodeId, keyspace, rangeId, epoch });
  } else if (event.kind === "renewalFailed") {
    const { group, message: detail, reason, remainingMs } = event;
    // A node that has just started often renews before its view has caught up.
    const level = reason === "VIEW_TOO_OLD" ? "debug" : "warn";
    log.write(level, "lease renewal failed", { nodeId, group, reason, detail, remainingMs });
  } else if (event.kind === "pausesTooLong") {
    const { leaseMs, longestPauseMs } = event;
    log.write("warn", "event loop pauses endanger leases", { nodeId, leaseMs, longestPauseMs });
  } else if (event.kind === "refused") {
    const { group, rangeId, reason, what: call } = event;
    log.write("warn", "call to the cluster failed", { nodeId, call, group, rangeId, reason });
  } else if (event.kind === "sessionClosed") {
    log.write("error", "session closed", { nodeId, group: event.group, detail: event.message });
  } else if (event.kind === "stopped") {
    const { message: detail, reason } = event;
    if (reason === undefined) log.write("info", "node stopped", { nodeId });
    else log.write("error", "node failed", { nodeId, reason, detail });
  }
}
