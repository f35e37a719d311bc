import { expect, test } from "vitest";
import { failed, ok } from "../../../src/common/base/result.ts";
import type { DirectoryService } from "../../../src/common/wire/api-services.ts";
import { refusal } from "../../../src/common/wire/refusal.ts";
import { COMMIT_IMPORT, frameOf, startHarness, WATCH } from "./harness.ts";

const watch: DirectoryService["watch"] = async function* (_, { signal }) {
  yield ok(frameOf(1));
  await new Promise((resolve) => {
    signal?.addEventListener("abort", resolve);
  });
};

test.each([false, true])(
  "a watch that is aborted as it opens leaves nothing at the server (shared streams: %s)",
  async (sharesWatchStreams) => {
    const { server, channel } = await startHarness({ directory: { watch } });
    const { directory } = channel({ sharesWatchStreams }).services;
    const open = (signal = new AbortController().signal): Promise<unknown> =>
      directory.watch(WATCH, { signal })[Symbol.asyncIterator]().next();
    const first = new AbortController();
    await open(first.signal);
    first.abort();
    for (let at = 0; at < 20; at++) {
      const stop = new AbortController();
      const frame = open(stop.signal);
      stop.abort();
      await frame;
    }
    // Streams arrive in order, so the server has seen all the others when it answers this one.
    await open();
    await expect.poll(() => server.load().watches, { timeout: 10_000 }).toBe(1);
  },
);

test("a change that is aborted as it starts is not reported as unsent and then run", async () => {
  const run: string[] = [];
  const commitImport = ({ importId }: typeof COMMIT_IMPORT) => {
    run.push(importId);
    return Promise.resolve(failed(refusal("NOT_FOUND", "there is no such import")));
  };
  const { channel } = await startHarness({ keyspaces: { commitImport } });
  const { keyspaces } = channel({ pipelinesMutations: false }).services;
  const commit = (importId: string, signal?: AbortSignal) =>
    keyspaces.commitImport({ ...COMMIT_IMPORT, importId }, { timeoutMs: 10_000, signal });
  await commit("first");
  const unsent: string[] = [];
  for (let microtasks = 0; microtasks < 10; microtasks++) {
    const stop = new AbortController();
    const answer = commit(`after-${microtasks}`, stop.signal);
    for (let at = 0; at < microtasks; at++) await Promise.resolve();
    stop.abort();
    const result = await answer;
    if (!result.ok && result.error.reason === "TRANSIENT") unsent.push(`after-${microtasks}`);
  }
  await commit("last");
  expect(run).toContain("last");
  expect(run.filter((importId) => unsent.includes(importId))).toEqual([]);
});
