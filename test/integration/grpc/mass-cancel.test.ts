// Cancelling many calls at once must not exceed the server's HTTP/2 reset limit, at which it closes
// the connection with every other watch on it.
import { once, setMaxListeners } from "node:events";
import { expect, test } from "vitest";
import { failed, ok } from "../../../src/common/base/result.ts";
import type { CallContext } from "../../../src/common/wire/api-services.ts";
import { refusal } from "../../../src/common/wire/refusal.ts";
import { pace } from "../../kit/processes/waiting.ts";
import { frameOf, LOOKUP, nextNumber, startHarness, until, WATCH } from "./harness.ts";

const MANY = 1_500;

/** One watch that counts up for ever, beside watches and lookups that wait to be cancelled. */
async function start() {
  const lookups = [] as (() => void)[];
  const directory = {
    async *watch({ nodeId }: typeof WATCH, { signal }: Pick<CallContext, "signal">) {
      for (let number = 1; ; number++) {
        yield ok(frameOf(number, 40_000 * Number(nodeId === "stays")));
        if (nodeId === "stays" || signal === undefined) continue;
        if (!signal.aborted) await once(signal, "abort");
        return;
      }
    },
    async lookup() {
      await new Promise<void>((answer) => void lookups.push(answer));
      return failed(refusal("NOT_FOUND", "nothing is here"));
    },
  };
  const { channel, server } = await startHarness({ directory });
  const { services } = channel();
  const watch = (nodeId: string, context = {}) =>
    services.directory.watch({ ...WATCH, nodeId }, context)[Symbol.asyncIterator]();
  const stays = watch("stays");
  await nextNumber(stays);
  /** Reads more frames than can have been buffered before the cancellations. */
  const expectSurvivor = async (): Promise<void> => {
    await until(() => server.load().watches <= 1);
    for (let number = 2; number <= 200; number++) expect(await nextNumber(stays)).toBe(number);
  };
  const leaving = new AbortController();
  setMaxListeners(0, leaving.signal);
  return { expectSurvivor, leaving, lookups, services, watch };
}

test("1,500 watches that are cancelled at once leave the others alone", async () => {
  const { expectSurvivor, leaving, watch } = await start();
  const all = Array.from({ length: MANY }, (_, at) => watch(`n${at}`, leaving));
  await Promise.all(all.map(nextNumber));
  leaving.abort();
  await expectSurvivor();
});

test("so do 1,500 watches that come and go one after the other", async () => {
  const { expectSurvivor, watch } = await start();
  for (let count = 0; count < MANY; count++) {
    const brief = watch("brief");
    await nextNumber(brief);
    await brief.return?.();
  }
  await expectSurvivor();
});

test("so do 1,500 cancelled calls, which all end at once for their callers", async () => {
  const { expectSurvivor, lookups, services } = await start();
  const batch = 100;
  for (let sent = batch; sent <= MANY; sent += batch) {
    const leaving = new AbortController();
    setMaxListeners(0, leaving.signal);
    const context = { timeoutMs: 60_000, signal: leaving.signal };
    const calls = Array.from({ length: batch }, () => services.directory.lookup(LOOKUP, context));
    await until(() => lookups.length === batch);
    leaving.abort();
    for (const answer of await Promise.all(calls)) {
      expect(answer).toMatchObject({ error: { reason: "TRANSIENT" } });
    }
    for (const answer of lookups.splice(0)) answer();
  }
  await expectSurvivor();
});

test("so do 2,000 calls whose deadlines pass at once", async () => {
  const { expectSurvivor, lookups, services } = await start();
  const call = () => services.directory.lookup(LOOKUP, { timeoutMs: 1_500 });
  const calls: ReturnType<typeof call>[] = [];
  // In batches, because a burst would be refused for its queue delay.
  while (calls.length < 2_000) {
    calls.push(...Array.from({ length: 100 }, call));
    await pace(0);
  }
  // The client's timers must be due before the server's, as they are when a server is stalled.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_600);
  for (const answer of await Promise.all(calls)) expect(answer.ok).toBe(false);
  for (const answer of lookups.splice(0)) answer();
  await expectSurvivor();
});
