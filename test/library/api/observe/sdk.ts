// The OpenTelemetry SDK with exporters in memory, registered for the length of one test.
import { context, metrics, propagation, trace } from "@opentelemetry/api";
import { AsyncLocalStorageContextManager } from "@opentelemetry/context-async-hooks";
import { W3CTraceContextPropagator } from "@opentelemetry/core";
import { MeterProvider, MetricReader } from "@opentelemetry/sdk-metrics";
import {
  TracerProvider,
  InMemorySpanExporter,
  SimpleSpanProcessor,
} from "@opentelemetry/sdk-trace";
import { onTestFinished } from "vitest";

class Reader extends MetricReader {
  protected override async onShutdown(): Promise<void> {}
  protected override async onForceFlush(): Promise<void> {}
}

export function registerSdk() {
  const [exporter, reader] = [new InMemorySpanExporter(), new Reader()];
  const spanProcessors = [new SimpleSpanProcessor({ exporter })];
  context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable());
  propagation.setGlobalPropagator(new W3CTraceContextPropagator());
  trace.setGlobalTracerProvider(new TracerProvider({ spanProcessors }));
  metrics.setGlobalMeterProvider(new MeterProvider({ readers: [reader] }));
  onTestFinished(() => {
    for (const api of [context, propagation, trace, metrics]) api.disable();
  });
  return {
    spans: (name: string) => exporter.getFinishedSpans().filter((span) => span.name === name),
    /** By the values of their labels. A histogram gives its count. */
    points: async (name: string): Promise<Record<string, number>> => {
      const [scope] = (await reader.collect()).resourceMetrics.scopeMetrics;
      const points = scope?.metrics.find((one) => one.descriptor.name === name)?.dataPoints ?? [];
      return Object.fromEntries(
        points.map(({ attributes, value }) => [
          Object.values(attributes).join(" "),
          typeof value === "number" ? value : value.count,
        ]),
      );
    },
  };
}

export function activeSpanId(): string {
  return trace.getActiveSpan()?.spanContext().spanId ?? "none";
}
