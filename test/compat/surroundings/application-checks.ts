/** What is asked of program/application.cjs. The callers are here, outside its surroundings. */

import { once } from "node:events";
import http from "node:http";
import { text } from "node:stream/consumers";
import { expect } from "vitest";
import { WebSocket } from "ws";
import { freePort } from "../../kit/processes/ports.ts";
import { comesTrue, holdFor, until, WAIT_MS } from "../../kit/processes/waiting.ts";
import { textAt, type Trial } from "./trial.ts";

/** It is larger than the buffers of a socket's stream, so it is written in several steps. */
const BODY = "0123456789".repeat(20_000);
const TRACE_ID = "0af7651916cd43dd8448eb211c80319c";
const UPLOAD_PAUSE_MS = 200;
const EXIT_MS = 500;

/** Each gets the origin of the instance that forwards. */
const CHECKS = {
  reads: async (origin: string) => {
    expect(await answerOf(`${origin}/reads`)).toMatch(/^\d+(,\d+){5}$/);
  },
  reuse: async (origin: string) => {
    const ports = new Set((await answerOf(`${origin}/reads`)).split(","));
    expect(ports.size, "connections for six reads").toBeLessThan(4);
  },
  request: async (origin: string) => {
    expect(await answerOf(`${origin}/request`)).toBe("200");
  },
  write: async (origin: string) => {
    expect(await answerOf(`${origin}/write`, { method: "POST", body: BODY })).toBe(BODY);
  },
  level: async (origin: string) => {
    expect(await answerOf(`${origin}/write-to-disk`, { method: "POST", body: BODY })).toBe(BODY);
  },
  forwarding: async (origin: string) => {
    for (const body of ["one", "two", "three"]) {
      expect(await answerOf(`${origin}/rooms/a`, { method: "PUT", body })).toBe(`owner ${body}`);
    }
  },
  "late upload": async (origin: string) => {
    const request = http.request(`${origin}/rooms/a`, { method: "POST", agent: false });
    const send = async (): Promise<void> => {
      request.flushHeaders();
      await holdFor(UPLOAD_PAUSE_MS);
      request.write(BODY);
      await holdFor(UPLOAD_PAUSE_MS);
      request.end(BODY);
    };
    const answered = once(request, "response") as Promise<[http.IncomingMessage]>;
    const [[response]] = await Promise.all([answered, send()]);
    expect(await text(response)).toBe(`owner ${BODY}${BODY}`);
  },
  WebSocket: async (origin: string) => {
    const socket = new WebSocket(`${origin}/rooms/a`);
    await once(socket, "open");
    socket.send("hello");
    expect(String(await once(socket, "message"))).toMatch(/^owner hello/);
    socket.close();
    await once(socket, "close");
  },
  "global fetch": async (origin: string) => {
    expect(await answerOf(`${origin}/global-fetch`)).toBe("ready");
  },
  "global fetch after routes.fetch": async (origin: string) => {
    await answerOf(`${origin}/reads`);
    expect(await answerOf(`${origin}/global-fetch`)).toBe("ready");
  },
  trace: async (origin: string) => {
    const headers = { traceparent: `00-${TRACE_ID}-b7ad6b7169203331-01` };
    const oneParent = new RegExp(`^00-${TRACE_ID}-[0-9a-f]{16}-01$`);
    expect(await answerOf(`${origin}/trace`, { headers })).toMatch(oneParent);
  },
  "fake timers": async (origin: string) => {
    await answerOf(`${origin}/fake-timers`);
  },
} as const;

export type CheckName = keyof typeof CHECKS;

export const USUAL_CHECKS: readonly CheckName[] = [
  "reads",
  "reuse",
  "request",
  "write",
  "level",
  "forwarding",
  "late upload",
  "WebSocket",
];

/** Starts the application, and runs the checks in turn. If all pass, it must then end by itself. */
export function application(
  command: readonly string[] = ["node", "main.mjs"],
  checks: readonly CheckName[] = USUAL_CHECKS,
): (trial: Trial) => Promise<void> {
  return async (trial) => {
    const ports = {
      memory: await freePort(),
      disk: await freePort(),
      owner: await freePort(),
      forwarder: await freePort(),
    };
    const settings = { endpoint: trial.endpoint, folder: trial.folder, ports };
    const running = trial.start(command, { APPLICATION: JSON.stringify(settings) });
    const hasEnded = (): boolean => !running.isRunning();
    const isReady = async () => (await textAt(ports.forwarder, "/ready")) === "ready";
    await until(async () => hasEnded() || (await isReady()), "the application is ready", WAIT_MS);
    const blameEnd = async (name: string): Promise<void> => {
      await running.ended;
      trial.symptoms[name] = `the application has ended: ${running.output()}`;
    };
    if (hasEnded()) return blameEnd("start");

    const origin = `http://127.0.0.1:${ports.forwarder}`;
    for (const name of checks) {
      await trial.check(name, () => CHECKS[name](origin));
      if (name in trial.symptoms && (await comesTrue(hasEnded, EXIT_MS))) return blameEnd(name);
    }
    if (checks.some((name) => name in trial.symptoms)) return;
    await trial.check("exit", async () => {
      await textAt(ports.forwarder, "/stop");
      expect(await running.ended).toEqual({ code: 0, signal: null });
    });
  };
}

async function answerOf(url: string, init?: RequestInit): Promise<string> {
  const response = await fetch(url, init);
  if (!response.ok) throw new Error(`status ${response.status}: ${await response.text()}`);
  return response.text();
}
