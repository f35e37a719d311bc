/**
 * OpenTelemetry spans, and the trace context in requests. The global provider is looked up at each
 * use, because the application may register its SDK after it has connected.
 */

import {
  type Context,
  context,
  diag,
  propagation,
  type ProxyTracerProvider,
  ROOT_CONTEXT,
  type Span,
  type SpanOptions,
  SpanStatusCode,
  trace,
  type Tracer,
} from "@opentelemetry/api";
import { withoutPasswords } from "../../common/base/text/passwords.ts";

export type RequestHeaders = Readonly<Record<string, unknown>>;

/** Returns undefined while no SDK is registered, so that callers can skip all their work. */
export function activeTracer(): Tracer | undefined {
  // The API puts a proxy before every provider. `getTracer` would hide that nothing is behind it.
  return (trace.getTracerProvider() as ProxyTracerProvider).getDelegateTracer("cadastre");
}

export function startSpan(name: string, options: SpanOptions, parent?: Context): Span | undefined {
  return unlessThrown(() => activeTracer()?.startSpan(name, options, parent));
}

/** The headers that continue the active trace at the receiver. */
export function traceHeaders(): Record<string, string> {
  const headers = {};
  unlessThrown(() => propagation.inject(context.active(), headers));
  return headers;
}

/** If instrumentation of the server has continued the caller's trace, its span is the parent. */
export function parentOf(headers: RequestHeaders): Context {
  const local = context.active();
  const remote = unlessThrown(() => propagation.extract(local, headers)) ?? local;
  const traceId = trace.getSpanContext(local)?.traceId;
  const isContinued = traceId !== undefined && traceId === trace.getSpanContext(remote)?.traceId;
  return isContinued ? local : remote;
}

/** Makes `work` run inside the span, even if a queue starts it from another request's context. */
export function within<Work>(span: Span | undefined, parent: Context, work: Work): Work {
  return span === undefined ? work : context.bind(trace.setSpan(parent, span), work);
}

/** A failure is recorded by its code alone, because error messages can quote keys. */
export function endSpan(span: Span | undefined, errorType: string | undefined): void {
  if (errorType !== undefined) {
    span?.setAttribute("error.type", errorType).setStatus({ code: SpanStatusCode.ERROR });
  }
  unlessThrown(() => span?.end());
}

/** The SDK passes on what the application's samplers, span processors and propagators throw. */
function unlessThrown<Value>(call: () => Value): Value | undefined {
  try {
    return call();
  } catch (error) {
    diag.error("cadastre: tracing failed", withoutPasswords(error));
    return undefined;
  }
}

/** For work that outlives the span that starts it, and must not grow that trace for days. */
export function outsideSpans<Value>(work: () => Value): Value {
  return context.with(ROOT_CONTEXT, work);
}
