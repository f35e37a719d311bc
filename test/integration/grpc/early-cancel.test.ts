import { expect, test } from "vitest";
import { ok } from "../../../src/common/base/result.ts";
import type { DirectoryService } from "../../../src/common/wire/api-services.ts";
import { frameOf, startHarness, WATCH } from "./harness.ts";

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
