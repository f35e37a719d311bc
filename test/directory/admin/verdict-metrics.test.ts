// The problems in /metrics, and that a scrape never waits long for other servers.
import { expect, onTestFinished, test, vi } from "vitest";
import { metricsText } from "../../../src/directory/admin/metrics.ts";
import { promptVerdict } from "../../../src/directory/admin/verdict-metrics.ts";
import { FakePort } from "./fake-port.ts";

const unready = { kind: "nodeUnready", severity: "warning", subject: "a", count: 2 };
const verdict = { verdict: "degraded", problems: [unready, unready] };

test("a node that is unready in two keyspaces is one series", () => {
  const text = metricsText({ ...new FakePort().metrics(), verdict });
  expect(text.match(/^cadastre_(problems|verdict).* [^0]$/gm)).toEqual([
    'cadastre_verdict{verdict="degraded"} 1',
    'cadastre_problems{kind="nodeUnready",severity="warning",subject="a"} 4',
  ]);
});

test("a verdict that comes late serves the next scrape", async () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  let answer: ((late: typeof verdict) => void) | undefined;
  const read = promptVerdict(() => new Promise((resolve) => void (answer = resolve)));
  for (const expected of [undefined, verdict]) {
    const scrape = read();
    await vi.advanceTimersByTimeAsync(250);
    expect(await scrape).toBe(expected);
    answer?.(verdict);
    await vi.advanceTimersByTimeAsync(15_000);
  }
});
