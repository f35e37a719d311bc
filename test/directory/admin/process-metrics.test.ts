import { createHistogram } from "node:perf_hooks";
import { Registry } from "@prometheus-io/client";
import { expect, onTestFinished, test } from "vitest";
import { addProcessMetrics, lagSeconds } from "../../../src/directory/admin/process-metrics.ts";

test("a loop without lag shows 10 ms, and a stall comes on top of that", () => {
  const delays = createHistogram();
  for (const ms of [99, 100, 100, 600]) delays.record(ms * 1e6);
  const { max, min, p50 } = lagSeconds(delays);
  expect(min).toBe(0.01);
  expect(p50).toBeCloseTo(0.01, 3);
  expect(max).toBeCloseTo(0.51, 2);
});

test("before the first sample, each series of the lag is at its baseline", async () => {
  const series = new Registry();
  onTestFinished(addProcessMetrics(series));
  const lines = (await series.metrics()).match(/^nodejs_eventloop_lag_\w+_seconds .*$/gm);
  expect(lines?.map((line) => line.replace(/.*lag_|_seconds/g, ""))).toEqual([
    "min 0.01",
    "max 0.01",
    "mean 0.01",
    "stddev 0",
    "p50 0.01",
    "p90 0.01",
    "p99 0.01",
  ]);
});
