// How a sidecar tells a dead or frozen service from a slow one (laws 39 and 40).

import { once } from "node:events";
import { setTimeout as delay } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import {
  ServiceHealth,
  type ServiceHealthOptions,
} from "../../../src/cli/sidecar/service-health.ts";
import { eventually, Service } from "../../sidecar/support.ts";

function watch(upstream: Service, options: Partial<ServiceHealthOptions> = {}) {
  const stop = new AbortController();
  const defaults = { upstream, healthTimeoutMs: 60_000, watchesRestarts: true };
  const health = new ServiceHealth({ ...defaults, ...options, signal: stop.signal });
  const states: string[] = [];
  const running = health.on("change", (state) => states.push(state)).run();
  onTestFinished(() => {
    stop.abort();
    return running;
  });
  return { health, states };
}

test("without a health path, a service is ready while its port is open", async () => {
  const service = await Service.start();
  service.freeze();
  const { health } = watch(service);
  expect(await once(health, "change")).toEqual(["ready"]);
  service.stop();
  expect(await once(health, "change")).toEqual(["gone"]);
  await service.listen();
  expect(await once(health, "change")).toEqual(["ready"]);
});

test("a refused connection counts at once, and a broken one does not", async () => {
  const { health } = watch(await Service.start());
  await once(health, "change");
  health.onError({ code: "ECONNRESET" });
  expect(health.state).toBe("ready");
  health.onError(new AggregateError([{ code: "EADDRNOTAVAIL" }, { code: "ECONNREFUSED" }]));
  expect(health.state).toBe("gone");
});

test("the health path's status decides, and a new instance is a restart", async () => {
  const service = await Service.start();
  service.handle = (_, response) => response.writeHead(503, { "cadastre-instance": "1" });
  const { health, states } = watch(service, { healthPath: "/healthz" });
  await once(health, "change");
  expect(health.problem).toBe("GET /healthz answered 503");
  service.handle = (_, response) => response.writeHead(200, { "cadastre-instance": "2" });
  await eventually(() => expect(states).toEqual(["unready", "gone", "ready"]));
});

test("a health check may wait for as long as the service answers other requests", async () => {
  const service = await Service.start();
  service.freeze();
  const { health, states } = watch(service, { healthPath: "/healthz", healthTimeoutMs: 100 });
  const answers = setInterval(health.onAnswer, 1);
  await delay(400);
  clearInterval(answers);
  expect(states).toEqual([]);
  expect(await once(health, "change")).toEqual(["silent"]);
});

test.each([
  [60_000, "unready"],
  [900, "silent"],
])("with a timeout of %i ms, health checks that break end as %s", async (healthTimeoutMs, end) => {
  const service = await Service.start();
  const { health, states } = watch(service, { healthPath: "/healthz", healthTimeoutMs });
  await eventually(() => expect(health.state).toBe("ready"));
  service.handle = (_, response) => response.destroy();
  await eventually(() => expect(states.at(-1)).toBe(end));
});
