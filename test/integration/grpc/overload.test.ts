// Admission by queue delay on a real port: what is refused, how, and what still gets through.
import { once } from "node:events";
import { constants } from "node:http2";
import { expect, test } from "vitest";
import { failed, ok } from "../../../src/base/result.ts";
import { CROWDED_CALLS } from "../../../src/server/transport/grpc/admission.ts";
import type { CallContext } from "../../../src/wire/api-services.ts";
import { refusal } from "../../../src/wire/refusal.ts";
import type { OpenSessionRequest, Owner } from "../../../src/wire/api.ts";
import { GRPC_STATUS } from "../../../src/wire/errors.ts";
import { METHODS } from "../../../src/wire/methods.ts";
import { SENT_AGAIN } from "../../sent-again.ts";
import { framed, rawSession, rawStream } from "./crowding.ts";
import { COMMIT_IMPORT, frameOf, HEADER, LOOKUP, startHarness, until, WATCH } from "./harness.ts";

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

test("a connection carries renewals and a watch while its calls are stuck, refused and cancelled", async () => {
  const slots = 1_200;
  const never = new Promise<never>(() => {});
  const directory = {
    lookup: () => never,
    async *watch() {
      yield ok(frameOf(1));
      await never;
    },
  };
  const limits = { inFlightMax: slots + 1, inFlightReserved: 1 };
  const { server } = await startHarness({ directory }, { limits });
  const session = rawSession(server.address);
  const call = <T>(row: { path: string; encodeRequest: (request: T) => Buffer }, request: T) => {
    const raw = rawStream(session, row.path, { "grpc-timeout": "60S" });
    raw.stream.end(framed(row.encodeRequest(request)));
    return raw;
  };
  const expectRenewal = async (): Promise<void> => {
    const owner = { nodeId: "n1", incarnation: 1 } as Owner;
    const renewal = {
      owner,
      group: HEADER.group,
      asOf: HEADER.revision,
      except: [],
      ...SENT_AGAIN,
    };
    const raw = call(METHODS.ownership.renew, renewal);
    await once(raw.stream, "close");
    expect(raw.message).toBe("renew is not faked");
  };
  const watch = call(METHODS.directory.watch, WATCH);
  await once(watch.stream, "data");
  const calls = Array.from({ length: slots + 300 }, () => call(METHODS.directory.lookup, LOOKUP));
  await expectRenewal();
  await until(
    () => calls.filter(({ status }) => status === GRPC_STATUS.RESOURCE_EXHAUSTED).length === 300,
  );
  for (const { stream } of calls) stream.close(constants.NGHTTP2_CANCEL);
  await expectRenewal();
  expect([watch.stream.closed, session.closed]).toEqual([false, false]);
});
