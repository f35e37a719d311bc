/**
 * Log lines, spans and metrics for the client side of one keyspace. An operation has one span, and
 * each failed attempt is an event in it.
 */

import { context, SpanKind } from "@opentelemetry/api";
import { RouteError } from "../client/routing/route-error.ts";
import type { Routed, RouteEvent, Send } from "../client/routing/types.ts";
import type { Host } from "../host/host.ts";
import { activeInstruments } from "../observe/instruments.ts";
import { activeTracer, endSpan, startSpan, within } from "../observe/tracing.ts";

type Route<Value> = (send: Send<Value>) => Promise<Routed<Value>>;

export class RouteObserver {
  readonly #host: Pick<Host, "clock" | "log">;
  readonly #keyspace: string;

  constructor(host: Pick<Host, "clock" | "log">, keyspace: string) {
    this.#host = host;
    this.#keyspace = keyspace;
  }

  /** Returns a listener for the route cache that logs each event and passes it on. */
  listener(next: ((event: RouteEvent) => void) | undefined): (event: RouteEvent) => void {
    return (event) => {
      const fields = { keyspace: this.#keyspace, ...event };
      if (event.kind === "addressChanged") this.#host.log?.write("debug", "node moved", fields);
      else this.#host.log?.write("warn", "route cache task failed", fields);
      next?.(event);
    };
  }

  /** Calls `route` with `send`, which makes one attempt. */
  request<Value>(send: Send<Value>, route: Route<Value>): Promise<Routed<Value>> {
    const isObserved = (this.#host.log ?? activeTracer() ?? activeInstruments()) !== undefined;
    return isObserved ? this.#observe(send, route) : route(send);
  }

  async #observe<Value>(send: Send<Value>, route: Route<Value>): Promise<Routed<Value>> {
    const { clock, log } = this.#host;
    const keyspace = this.#keyspace;
    const startMs = clock.nowMs();
    const attributes = { "cadastre.keyspace": keyspace };
    const span = startSpan("cadastre.send", { kind: SpanKind.CLIENT, attributes });
    let attempts = 0;
    const attempt: Send<Value> = async (to, control) => {
      const { address, epoch, nodeId } = to;
      const target = { "cadastre.node.id": nodeId, "cadastre.epoch": epoch };
      attempts++;
      span?.setAttributes({ ...target, "cadastre.attempts": attempts });
      const result = await send(to, control);
      if (result.ok || control?.isSpare === true) return result;
      const { reason } = result.error.refusal;
      // An attempt can outlive its operation.
      if (span?.isRecording()) span.addEvent("attempt failed", { ...target, "error.type": reason });
      activeInstruments()?.failedAttempts.add(1, { ...attributes, "error.type": reason });
      log?.write("debug", "attempt failed", { keyspace, nodeId, address, epoch, reason });
      return result;
    };
    let reason: string | undefined;
    try {
      const routed = await route(within(span, context.active(), attempt));
      span?.setAttribute("cadastre.range.id", routed.route.descriptor.rangeId);
      return routed;
    } catch (error) {
      const failure = error instanceof RouteError ? error : undefined;
      const { address, nodeId } = failure?.attempts.at(-1) ?? {};
      reason = failure?.reason ?? "exception";
      const fields = { keyspace, nodeId, address, attempts, reason, advice: failure?.advice };
      log?.write("warn", "request failed", fields);
      throw error;
    } finally {
      const labels = reason === undefined ? attributes : { ...attributes, "error.type": reason };
      activeInstruments()?.sent.record((clock.nowMs() - startMs) / 1_000, labels);
      endSpan(span, reason);
    }
  }
}
