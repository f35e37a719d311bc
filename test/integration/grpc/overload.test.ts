// Admission by queue delay on a real port: what is refused, how, and what still gets through.
import { once } from "node:events";
import { expect, test } from "vitest";
import { failed } from "../../../src/common/base/result.ts";
import { CROWDED_CALLS } from "../../../src/directory/server/transport/grpc/admission.ts";
import type { CallContext } from "../../../src/common/wire/api-services.ts";
import { METHODS } from "../../../src/common/wire/methods.ts";
import { MUTATION_STREAM } from "../../../src/common/wire/streams/mutation-stream.ts";
import { refusal } from "../../../src/common/wire/refusal.ts";
import type { MethodRow } from "../../../src/common/wire/rpc.ts";
import type { OpenSessionRequest } from "../../../src/common/wire/api.ts";
import { framed, rawSession, rawStream } from "./crowding.ts";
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

type Mutation = [MethodRow<unknown, unknown>, unknown];

/** A Mutate stream on which the server can send nothing until `read` opens the window. */
async function blockedStream(address: string) {
  const session = rawSession(address, 0);
  const { stream } = rawStream(session, MUTATION_STREAM.path);
  await once(stream, "response");
  let id = 0;
  const send = ([row, request]: Mutation, timeoutMs: number, length = 1) => {
    const call = { method: row.path, timeoutMs, request: row.encodeRequest(request) };
    const calls = Array.from({ length }, () => ({ ...call, id: ++id }));
    stream.write(framed(MUTATION_STREAM.encodeRequest({ calls })));
  };
  const read = async (count) => {
    const reasons: unknown[] = [];
    let rest = Buffer.alloc(0);
    stream.on("data", (chunk: Buffer) => {
      rest = Buffer.concat([rest, chunk]);
      while (rest.length >= 5 && rest.length >= 5 + rest.readUInt32BE(1)) {
        const end = 5 + rest.readUInt32BE(1);
        const batch = MUTATION_STREAM.decodeAnswer(rest.subarray(5, end));
        if (batch.ok) reasons.push(...batch.value.outcomes.map(({ error }) => error?.reason));
        rest = rest.subarray(end);
      }
    });
    session.settings({ initialWindowSize: 65_535 });
    await until(() => reasons.length === count);
    return reasons;
  };
  return { send, read };
}

test("a crowded server starts only lease traffic from a stream whose refusals are unsent", async () => {
  const waiting: (() => void)[] = [];
  const wait = () => new Promise((resolve) => void waiting.push(() => resolve(SERVED)));
  const { server } = await startHarness(
    { keyspaces: { commitImport: wait }, ownership: { openSession: wait } },
    { proposalDelayMs: () => 3_000 },
  );
  const [flood, other] = [await blockedStream(server.address), await blockedStream(server.address)];
  const commit: Mutation = [METHODS.keyspaces.commitImport, COMMIT_IMPORT];
  const session = { owner: { nodeId: "n1", incarnation: 1 }, group: HEADER.group };
  const starts = async (stream: typeof flood, call: Mutation, timeoutMs = PATIENT.timeoutMs) => {
    const [started, refused] = [waiting.length, server.load().refusedCalls];
    stream.send(call, timeoutMs);
    await until(() => waiting.length > started || server.load().refusedCalls > refused);
    return waiting.length > started;
  };
  other.send(commit, PATIENT.timeoutMs, CROWDED_CALLS);
  await until(() => waiting.length === CROWDED_CALLS);

  expect(await starts(flood, commit, 20_000)).toBe(false);
  expect(await starts(flood, commit)).toBe(false);
  expect(await starts(flood, [METHODS.ownership.openSession, session])).toBe(true);

  // Its two unsent refusals take the room of two calls.
  for (const answer of waiting.splice(0, 4)) answer();
  await until(() => server.load().calls === CROWDED_CALLS - 3);
  expect([await starts(flood, commit), await starts(flood, commit)]).toEqual([true, false]);
  // The unsent outcomes of this stream are not refusals.
  for (let more = 0; more < 3; more++) expect(await starts(other, commit)).toBe(true);

  expect(await flood.read(3)).toEqual(["OVERLOADED", "OVERLOADED", "OVERLOADED"]);
  expect(await starts(flood, commit)).toBe(true);
  for (const answer of waiting) answer();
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
