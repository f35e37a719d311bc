// The times that `route --at` accepts.
import { expect, test } from "vitest";
import { parsePastTime } from "../../src/cli/verbs/history/options.ts";

const NOW_MS = Date.UTC(2026, 5, 1, 12);

test.each(["90m", "1.5h ago", "2026-06-01T10:30:00.000Z", "2026-06-01 12:30+02:00"])(
  "%s is 90 minutes before noon",
  (text) => {
    expect(parsePastTime(text, NOW_MS)).toBe(NOW_MS - 90 * 60_000);
  },
);

test.each(["", "5", "2026-06-01T10:30", "2026-02-30T10:30Z", "2026-06-01T12:01Z"])(
  "%j is rejected",
  (text) => {
    expect(() => parsePastTime(text, NOW_MS)).toThrow("Give a");
  },
);
