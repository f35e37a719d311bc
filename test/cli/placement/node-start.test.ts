// A node of the CLI waits while its servers' SRV name has no records.
import { expect, test, vi } from "vitest";
import { localError } from "../../../src/library/client/errors.ts";
import type { CliContext } from "../../../src/cli/context.ts";
import { NodeStart } from "../../../src/cli/verbs/node/node-start.ts";
import type { VerbWorld } from "../../../src/cli/verb-world.ts";

test.each([
  ["a signal", "TRANSIENT", undefined],
  ["a permanent error", "DENIED", "CoordinationError: third"],
] as const)("the wait is announced once, and %s ends it", async (_, reason, outcome) => {
  const [interrupt, notes] = [new AbortController(), [] as string[]];
  const [dispose, run] = [vi.fn<() => void>(), vi.fn<() => Promise<void>>()];
  let attempts = 0;
  const world: Partial<VerbWorld> = {
    connect() {
      if (++attempts < 3) return Promise.reject(localError("TRANSIENT", "no records"));
      if (reason === "TRANSIENT") interrupt.abort();
      return Promise.reject(localError(reason, "third"));
    },
    catchInterrupt: () => ({ signal: interrupt.signal, dispose }),
    sleep: () => Promise.resolve(),
  };
  const context: Partial<CliContext> = { note: (line) => void notes.push(line) };
  const start = new NodeStart(context as CliContext);
  expect(await start.withConnection(world as VerbWorld, run).catch(String)).toBe(outcome);
  expect([attempts, notes]).toEqual([3, ["waiting for the cluster: no records"]]);
  expect(run).not.toHaveBeenCalled();
  expect(dispose).toHaveBeenCalledOnce();
});
