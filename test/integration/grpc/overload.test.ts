// Admission by queue delay on a real port: what is refused, how, and what still gets through.
import { expect, test } from "vitest";
import { failed } from "../../../src/base/result.ts";
import { CROWDED_CALLS } from "../../../src/server/transport/grpc/admission.ts";
import type { CallContext } from "../../../src/wire/api-services.ts";
import { refusal } from "../../../src/wire/refusal.ts";
import type { OpenSessionRequest } from "../../../src/wire/api.ts";
import { COMMIT_IMPORT, HEADER, LOOKUP, startHarness, until } from "./harness.ts";

const SERVED = failed(refusal("NOT_FOUND", "the handler ran"));
const PATIENT = { timeoutMs: 60_000 };

test("a backlog refuses an impatient mutation with a retry delay, and nothing else", async () => {
  const waiting: (() => void)[] = [];
  const commitImport = () =>
    new Promise<typeof SERVED>((resolve) => void waiting.push(() => resolve(SERVED)));
  const { channel, server } = await startHarness(
    { keyspaces: { commitImport } },
    { proposalDelayMs: () => 3_000 },
  );
  const { directory, keyspaces, ownership } = channel().services;
  const crowd: Promise<unknown>[] = [];
  while (crowd.length < CROWDED_CALLS) {
    for (let at = 0; at < 64; at++) crowd.push(keyspaces.commitImport(COMMIT_IMPORT, PATIENT));
    await until(() => waiting.length === crowd.length);
  }

  const impatient = { timeoutMs: 20_000 };
  expect(await keyspaces.commitImport(COMMIT_IMPORT, impatient)).toMatchObject({
    error: { reason: "OVERLOADED", retryAfterMs: 200, metadata: { what: "queue delay" } },
  });
  const session = { owner: { nodeId: "n1", incarnation: 1 }, group: HEADER.group };
  const opened = ownership.openSession(session as OpenSessionRequest, impatient);
  for (const answer of [await opened, await directory.lookup(LOOKUP, impatient)]) {
    expect(answer).toMatchObject({ error: { reason: "NOT_FOUND" } });
  }
  expect(server.load()).toMatchObject({ calls: CROWDED_CALLS, refusedCalls: 1 });
  for (const answer of waiting) answer();
  await Promise.all(crowd);
});

test("a handler can see that its caller has given up", async () => {
  let context: CallContext | undefined;
  const commitImport = (_: unknown, given: CallContext) => {
    context = given;
    return new Promise<never>(() => {});
  };
  const { channel } = await startHarness({ keyspaces: { commitImport } });
  const leaving = new AbortController();
  const call = { ...PATIENT, signal: leaving.signal };
  void channel().services.keyspaces.commitImport(COMMIT_IMPORT, call);
  await until(() => context !== undefined);
  expect(context?.isAbandoned?.()).toBe(false);
  leaving.abort();
  await until(() => context?.isAbandoned?.() === true);
});
