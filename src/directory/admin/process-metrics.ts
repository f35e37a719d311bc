/**
 * The standard `process_*` and `nodejs_*` series. The library samples the event loop every 10 ms,
 * which would be most of an idle server's wake-ups, so we take those samples ourselves.
 */

import { type Histogram, monitorEventLoopDelay } from "node:perf_hooks";
import { collectDefaultMetrics, Gauge, type Registry } from "@prometheus-io/client";
import { TIMER_MS_MAX } from "../../common/base/time/long-timer.ts";

const SAMPLE_EVERY_MS = 100;
/** The standard series hold the time between samples, so they show this for a loop without lag. */
const BASELINE_MS = 10;

const FIGURES = ["min", "max", "mean", "stddev", "p50", "p90", "p99"] as const;

type Delays = Pick<Histogram, "count" | "min" | "max" | "mean" | "stddev" | "percentile">;

/** The figures in seconds, from the nanoseconds between samples. */
export function lagSeconds(delays: Delays): Record<(typeof FIGURES)[number], number> {
  const isEmpty = delays.count === 0;
  const seconds = (ns: number): number =>
    (BASELINE_MS + (isEmpty ? 0 : Math.max(0, ns / 1e6 - SAMPLE_EVERY_MS))) / 1e3;
  return {
    min: seconds(delays.min),
    max: seconds(delays.max),
    mean: seconds(delays.mean),
    stddev: isEmpty ? 0 : delays.stddev / 1e9,
    p50: seconds(delays.percentile(50)),
    p90: seconds(delays.percentile(90)),
    p99: seconds(delays.percentile(99)),
  };
}

/** Each scrape covers the time since the last one. The returned function ends the sampling. */
export function addProcessMetrics(series: Registry): () => void {
  // Its own sampling cannot be switched off.
  collectDefaultMetrics({ register: series, eventLoopMonitoringPrecision: TIMER_MS_MAX });
  const delays = monitorEventLoopDelay({ resolution: SAMPLE_EVERY_MS });
  delays.enable();
  const collect = (): void => {
    const seconds = lagSeconds(delays);
    delays.reset();
    for (const [figure, gauge] of gauges) gauge.set(seconds[figure]);
  };
  const gauges = FIGURES.map((figure, at) => {
    const name = `nodejs_eventloop_lag_${figure}_seconds`;
    const help = `Delay of the event loop since the last scrape (${figure}), plus 10 ms.`;
    series.removeSingleMetric(name);
    // A scrape reads the series in order, so the first one sets all.
    const gauge: Gauge = new Gauge({
      name,
      help: figure === "stddev" ? "Standard deviation of the event loop's delay." : help,
      registers: [series],
      ...(at === 0 && { collect }),
    });
    return [figure, gauge] as const;
  });
  return () => void delays.disable();
}
