// How a sidecar tells a dead or frozen service from a slow one (laws 39 and 40).

import { once } from "node:events";
import { createServer, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import {
  ServiceHealth,
  type ServiceHealthOptions,
} from "../../../src/cli/sidecar/service-health.ts";
import { splitAddress } from "../../../src/directory/server/config/schema.ts";
import { freeAddress } from "../../kit/processes/ports.ts";
import { eventually, Service } from "../../cli/sidecar/support.ts";
import { quietWindow, stallFor } from "../../kit/processes/waiting.ts";

function watch(upstream: { address: string }, options: Partial<ServiceHealthOptions> = {}) {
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
  await quietWindow(400);
  clearInterval(answers);
  expect(states).toEqual([]);
  expect(await once(health, "change")).toEqual(["silent"]);
});

test("the sidecar's own pause does not pass for the service's silence", async () => {
  const { health } = watch(await Service.start(), { healthPath: "/healthz", healthTimeoutMs: 800 });
  stallFor(900);
  expect(await once(health, "change")).toEqual(["ready"]);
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

/** A server that stops reading after `soundCount` connections. One that `lingers` closes none. */
async function watchPort(soundCount: number, lingers: boolean, isChild = false) {
  const [address, sockets, heard] = [await freeAddress(), [] as Socket[], [] as string[]];
  const serve = (socket: Socket): void => {
    socket.on("end", () => lingers || socket.end());
    socket.resume().on("data", (data) => {
      heard.push(String(data).replace(/\r.*/s, ""));
      socket.write("HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\n\r\n");
    });
  };
  const server = createServer({ allowHalfOpen: true, pauseOnConnect: true }, (socket) => {
    if (sockets.push(socket.on("error", () => {})) <= soundCount) serve(socket);
  });
  await once(server.listen(splitAddress(address)), "listening");
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  const { health, states } = watch({ address });
  if (isChild) {
    health.onAbsent("starting");
    health.onPresent();
  }
  const hangs: boolean[] = [];
  health.on("hang", () => hangs.push(health.hang !== undefined));
  const thaw = (): void => {
    for (const socket of sockets.slice(soundCount)) serve(socket);
    soundCount = Infinity;
  };
  return { hangs, heard, states, thaw };
}

// The cases run side by side, because each waits for several probes to time out.
test("a hang is reported whenever it begins, and a server that closes nothing is not hung", async () => {
  const [sound, lingering] = [await watchPort(Infinity, false), await watchPort(Infinity, true)];
  const [atOnce, later] = [await watchPort(0, false), await watchPort(2, false)];
  const hung = [atOnce, later, await watchPort(2, true)];
  await eventually(() => expect(hung.map(({ hangs }) => hangs)).toEqual(hung.map(() => [true])));
  for (const { thaw } of hung) thaw();
  for (const { hangs, states } of hung) {
    await eventually(() => expect(hangs).toEqual([true, false]));
    expect(states).toEqual(["ready"]);
  }
  expect([...sound.hangs, ...lingering.hangs]).toEqual([]);
  expect([...sound.heard, ...later.heard]).toEqual([]);
  await eventually(() => expect(lingering.heard).toContain("OPTIONS * HTTP/1.1"));
});

test("a child that opens its port early, as gunicorn does, is ready when it reads from it", async () => {
  const children = [await watchPort(0, false, true), await watchPort(0, true, true)];
  for (const { hangs, states, thaw } of children) {
    await eventually(() => expect(states.length).toBeGreaterThan(1));
    expect(states).toEqual(["gone", "silent"]);
    thaw();
    await eventually(() => expect(states).toEqual(["gone", "silent", "ready"]));
    expect(hangs).toEqual([]);
  }
});

test("a probe that is reset has not been read, as when gunicorn fails to import", async () => {
  const [address, service] = [await freeAddress(), { isLoaded: false, probeCount: 0 }];
  // Some sound servers reset an empty connection too, so this one answers once it has loaded.
  const server = createServer({ allowHalfOpen: true }, (socket) => {
    service.probeCount++;
    socket.on("error", () => {}).on("end", () => socket.resetAndDestroy());
    socket.on("data", () => service.isLoaded && socket.end("HTTP/1.1 404 Not Found\r\n\r\n"));
  });
  const { health, states } = watch({ address });
  health.onAbsent("starting");
  await once(server.listen(splitAddress(address)), "listening");
  onTestFinished(() => void server.close());
  health.onPresent();
  await eventually(() => expect(service.probeCount).toBeGreaterThan(3));
  expect(states).toEqual(["gone"]);
  service.isLoaded = true;
  await eventually(() => expect(states).toEqual(["gone", "ready"]));
});
