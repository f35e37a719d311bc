// The audit line of a change: its released form, and that it is built only to be logged.
import { expect, onTestFinished, test, vi } from "vitest";
import { ok } from "../../../../src/common/base/result.ts";
import type { CallContext } from "../../../../src/common/wire/api-services.ts";
import {
  createServerLog,
  type ServerLogOptions,
} from "../../../../src/directory/server/process/logging.ts";
import { guardedServices } from "../../../../src/directory/server/transport/auth/guarded-services.ts";
import type { Security } from "../../../../src/directory/server/transport/auth/security.ts";
import { calledServices } from "../../../kit/faults/called-services.ts";

const CALLER = { identity: { role: "admin", name: "ann" }, remote: "127.0.0.1:5000" };
const CONTEXT = { caller: CALLER, timeoutMs: 1_000 } as CallContext;

function audited(options: Pick<ServerLogOptions, "level" | "format">) {
  const lines: string[] = [];
  const write = (line: string): void => void lines.push(line);
  const sink = { write, flushSync: () => {}, drained: () => Promise.resolve() };
  const logger = createServerLog({ serverName: "s1", sink, ...options });
  const answer = () => Promise.resolve(ok({ header: { revision: 7 } }));
  const services = calledServices(() => answer);
  const { ownership } = guardedServices(services, { logger } as unknown as Security);
  return { lines, change: (request: object) => ownership.updateNode(request as never, CONTEXT) };
}

const REQUEST = {
  nodeId: "n\u202e",
  reset: false,
  zone: undefined,
  key: Uint8Array.of(0, 255),
  items: [1, 2, 3, 4, 5, 6],
  labels: JSON.parse('{"__proto__":"x"}') as object,
};
const SHOWN =
  String.raw`{"nodeId":"n\u202e","key":"hex:00ff","items":[1,2,3,4,"2 more"],` +
  '"labels":{"__proto__":"x"}}';

test("each change has its own line, with its own time, as release 0.3.0 wrote it", async () => {
  vi.useFakeTimers({ toFake: ["Date"], now: Date.parse("2031-05-06T12:03:04.123Z") });
  onTestFinished(() => void vi.useRealTimers());
  const { lines, change } = audited({ level: "info", format: "json" });
  await change(REQUEST);
  await change(REQUEST);
  vi.advanceTimersByTime(1);
  await change(REQUEST);
  const lineAt = (ms: number): string =>
    `{"level":"info","time":"2031-05-06T12:03:04.${ms}Z","server":"s1","event":"audit",` +
    '"identity":"admin/ann","remote":"127.0.0.1:5000",' +
    `"method":"/cadastre.v1.Ownership/UpdateNode","result":"OK","revision":7,"request":${SHOWN}}\n`;
  expect(lines).toEqual([123, 123, 124].map(lineAt));
});

test("a batch of grants has the lines that its grants would have alone", async () => {
  const lines = [];
  const logger = { info: (_event, fields) => lines.push(fields) };
  const [header, error] = [{ revision: 7 }, { reason: "LEASE_HELD" }];
  const results = [{ outcome: {} }, { error }, {}, { outcome: {}, replayedRevision: 5 }];
  const services = calledServices(() => () => Promise.resolve(ok({ header, results })));
  const { ownership } = guardedServices(services, { logger } as unknown as Security);
  const grants = [1, 2, 3, 4].map((sequence) => ({ sequence, item: { rangeId: `r${sequence}` } }));
  await ownership.grantEach({ clientId: "c", group: 1, grants } as never, CONTEXT);
  const line = (sequence: number, result: string, revision?: number) => ({
    method: "/cadastre.v1.Ownership/Grant",
    result,
    revision,
    request: { requestId: { clientId: "c", sequence }, items: [{ rangeId: `r${sequence}` }] },
  });
  expect(lines).toMatchObject([line(1, "OK", 7), line(2, "LEASE_HELD"), line(4, "OK", 5)]);
});

test("the pretty line is as release 0.3.0 wrote it", async () => {
  const { lines, change } = audited({ level: "info", format: "pretty" });
  await change(REQUEST);
  expect(lines[0]?.replace(/^\d\d:\d\d:\d\d\.\d{3} /, "")).toBe(
    "s1 audit identity=admin/ann remote=127.0.0.1:5000 method=/cadastre.v1.Ownership/UpdateNode " +
      `result=OK revision=7 request="${SHOWN.replaceAll('"', '\\"')}"\n`,
  );
});

test.each([
  ["info", 1],
  ["warn", 0],
] as const)("at level %s, a request is abridged %i times", async (level, times) => {
  const { lines, change } = audited({ level, format: "json" });
  const ownKeys = vi.fn((target: object) => Reflect.ownKeys(target));
  await change({ nodeId: "n", labels: new Proxy({}, { ownKeys }) });
  expect([ownKeys.mock.calls.length, lines.length]).toEqual([times, times]);
});
