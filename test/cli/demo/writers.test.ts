// The check on which the exit code of `npm run demo` rests.
import { expect, test } from "vitest";
import { Writers } from "../../../src/cli/verbs/demo/tour/writers.ts";

test("a write that was acknowledged and dropped is lost; one that failed is only counted", async () => {
  const values = new Map<unknown, string>();
  const written: unknown[] = [];
  const writers = new Writers({
    fetch: async (key, options) => {
      const body = options?.body;
      if (typeof body !== "string") return new Response(values.get(key));
      const count = written.push(key);
      if (count > 2) values.set(key, body);
      return new Response(null, { status: count === 1 ? 500 : 204 });
    },
  });
  expect(await writers.verify()).toEqual({ checked: written.length - 1, lost: [written[1]] });
  expect(writers.takeTally()).toMatchObject({ acknowledged: written.length - 1, failed: 1 });
});
