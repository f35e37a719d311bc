/**
 * The library's OpenTelemetry metrics. The API does not connect existing instruments to an SDK that
 * is registered later, so they are created again whenever the global provider has changed.
 */

import {
  type Counter,
  createNoopMeter,
  type Histogram,
  type Meter,
  type MeterProvider,
  metrics,
  type ObservableCounter,
  type ObservableGauge,
} from "@opentelemetry/api";

const SECONDS = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60];

export interface Instruments {
  readonly sent: Histogram;
  readonly failedAttempts: Counter;
  readonly served: Histogram;
  readonly changes: Histogram;
  readonly expiries: Counter;
  readonly ranges: ObservableGauge;
  readonly plainOpen: ObservableGauge;
  readonly plainTotal: ObservableCounter;
}

const byProvider = new WeakMap<MeterProvider, Instruments | undefined>();

/** Returns undefined while no SDK is registered. */
export function activeInstruments(): Instruments | undefined {
  const provider = metrics.getMeterProvider();
  if (!byProvider.has(provider)) {
    const meter = provider.getMeter("cadastre");
    byProvider.set(provider, meter === createNoopMeter() ? undefined : createInstruments(meter));
  }
  return byProvider.get(provider);
}

function createInstruments(meter: Meter): Instruments {
  const duration = { unit: "s", advice: { explicitBucketBoundaries: SECONDS } };
  return {
    sent: meter.createHistogram("cadastre.client.request.duration", {
      ...duration,
      description: "The duration of a routed request, with all its attempts.",
    }),
    failedAttempts: meter.createCounter("cadastre.client.attempt.failures", {
      unit: "{attempt}",
      description: "Attempts that were rejected or got no answer.",
    }),
    served: meter.createHistogram("cadastre.node.request.duration", {
      ...duration,
      description: "The time that one attempt spent at a node, including its wait in the queue.",
    }),
    changes: meter.createHistogram("cadastre.node.range.change.duration", {
      ...duration,
      description: "The time that the listeners took for one change of ownership.",
    }),
    expiries: meter.createCounter("cadastre.node.lease.expirations", {
      unit: "{lease}",
      description: "Leases that ran out by the node's own clock.",
    }),
    ranges: meter.createObservableGauge("cadastre.node.ranges", {
      unit: "{range}",
      description: "The ranges that a node serves.",
    }),
    plainOpen: meter.createObservableGauge("cadastre.node.plain_connections.open", {
      unit: "{connection}",
      description: "Open connections that the transfer port has admitted without TLS.",
    }),
    plainTotal: meter.createObservableCounter("cadastre.node.plain_connections.accepted", {
      unit: "{connection}",
      description: "Connections that the transfer port has admitted without TLS.",
    }),
  };
}
