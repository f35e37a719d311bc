import { expect, test, vi } from "vitest";
import { type OptionCheck, optionCheck } from "../../../src/common/base/text/unknown-options.ts";
import { processWarnings } from "../../kit/warnings.ts";

function newCheck(): OptionCheck {
  type Options = { replicas?: number; leaseMs: number };
  return optionCheck<Options>("open", { replicas: true, leaseMs: true });
}

test.each([
  ["replica", '"replica"; did you mean replicas?'],
  ["lease", '"lease"; did you mean leaseMs?'],
  ["toString", '"toString"; use one of replicas, leaseMs'],
  ["a\nb", '"a\\nb"; use one of replicas, leaseMs'],
])("the option %j gets one warning of one line", (name, text) => {
  const [check, warnings] = [newCheck(), processWarnings()];
  check({ [name]: 3, leaseMs: 1 });
  check({ [name]: 4 });
  expect(warnings).toEqual([`open ignores the unknown option ${text}`]);
});

test("known options, absent options and options without a value get no warning", () => {
  const [check, warnings] = [newCheck(), processWarnings()];
  for (const options of [{ replicas: 1 }, { other: undefined }, undefined, null]) check(options);
  expect(warnings).toEqual([]);
});

test("each log is warned in place of the process, and only so often", () => {
  const [check, warnings] = [newCheck(), processWarnings()];
  for (const write of [vi.fn<() => void>(), vi.fn<() => void>()]) {
    const log = { write };
    for (let at = 0; at < 1_100; at++) check({ [`x${at}`]: 1 }, log);
    expect(write).toHaveBeenCalledTimes(1_000);
  }
  expect(warnings).toEqual([]);
});
