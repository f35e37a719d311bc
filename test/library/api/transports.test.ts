// What the HTTP and gRPC transports owe to the route cache during one attempt.
import type { RequestListener } from "node:http";
import { expect, test, vi } from "vitest";
import { sendRequest } from "../../../src/library/http/fetch.ts";
import { prepareRequest } from "../../../src/library/http/prepare.ts";
import { toRoutedResponse as present } from "../../../src/library/http/received.ts";
import { ANSWERED_HEADER } from "../../../src/library/http/response.ts";
import { callTarget } from "../../../src/library/routes/routes.ts";
import { Attempt } from "../../../src/library/client/routing/attempts/attempt.ts";
import { VirtualClock } from "../../../src/testing/index.ts";
import { MemoryHttp } from "../../../src/testing/memory/memory-http.ts";
import { latch } from "../../kit/virtual/time.ts";

const claim = { keyspace: "kv", key: Buffer.from("apple"), epoch: 1 };
const TO = { address: "a:80", timeoutMs: 60_000, claim } as never;

async function sendTo(listener: RequestListener, to = TO) {
  const [http, attempt] = [new MemoryHttp(), new Attempt(TO, new VirtualClock())];
  http.serve("a:80", listener);
  const transport = { agent: http.agent(), present, maxResponseBytes: 100 };
  return { attempt, result: sendRequest(transport, to, await prepareRequest({}), attempt) };
}

test("an HTTP attempt reports a partial response, and disconnects when it is abandoned", async () => {
  const closed = latch();
  const { attempt, result } = await sendTo((_, response) => {
    response.on("close", closed.open).write("half");
  });
  await expect.poll(() => attempt.progressMs, { timeout: 10_000 }).toBeGreaterThan(-Infinity);
  attempt.abandon();
  await closed.opened;
  expect((await result).ok).toBe(false);
});

test.each([
  ["an owner's unfinished response", { [ANSWERED_HEADER]: "1" }, /timed out: .* stream: true/],
  ["another program's", {}, /timed out$/],
])("the timeout of %s says whether a stream may be the cause", async (_, headers, words) => {
  const to = { address: "a:80", timeoutMs: 500, claim } as never;
  const { result } = await sendTo(
    (__, response) => response.writeHead(200, headers).write("a"),
    to,
  );
  const answer = await result;
  expect(answer.ok ? "answered" : answer.error.refusal.message).toMatch(words);
});

test.each([
  [404, true],
  [429, false],
])("status %i from before the handler shows an unreachable node: %s", async (status, shows) => {
  const { attempt, result } = await sendTo((_, response) => response.writeHead(status).end());
  const answer = await result;
  expect(answer.ok ? "answered" : attempt.showsUnreachable(answer.error)).toBe(shows);
});

test("a gRPC attempt is cancelled when it is abandoned, outside the current callback", async () => {
  const [attempt, cancel] = [new Attempt(TO, new VirtualClock()), vi.fn<() => void>()];
  void callTarget(TO, () => ({ cancel }) as never, attempt);
  attempt.abandon();
  await new Promise((resolve) => process.nextTick(resolve));
  expect(cancel).not.toHaveBeenCalled();
  await new Promise((resolve) => setImmediate(resolve));
  expect(cancel).toHaveBeenCalledOnce();
});
