import { expect, test } from "vitest";
import { parseOptions, UsageError } from "./options.ts";

test("without arguments it is a minute of everything on three servers, by a seed to be drawn", () => {
  const rest = { isRouted: false, seed: undefined, jsonFile: undefined };
  const nothing = { minutes: 1, only: [], planted: [], servers: 3, ...rest };
  expect(parseOptions([])).toEqual(nothing);
});

test("all that can be given is given", () => {
  const faults = "--only held-up --only reordered --plant lost-write";
  const text = `--minutes 0.5 ${faults} --servers 5 --seed 12 --json a.json`;
  expect(parseOptions(text.split(" "))).toEqual({
    minutes: 0.5,
    only: ["held-up", "reordered"],
    planted: ["lost-write"],
    isRouted: false,
    servers: 5,
    seed: 12,
    jsonFile: "a.json",
  });
});

test.each([
  ["--minutes 0", "--minutes is a positive number, not 0"],
  ["--minutes x", "--minutes is a positive number, not x"],
  ["--seed -1", "--seed"],
  ["--seed 1.5", "--seed is a whole number from 0 on, not 1.5"],
  ["--servers 4", "--servers is 3 or 5, not 4"],
  ["--only flood", "there is no fault flood"],
  ["--plant flood", "there is no liar flood"],
  ["--routed --plant lost-write", "no liars"],
  ["--sed 4", "--sed"],
])("%s is refused by name", (text, what) => {
  const parse = (): unknown => parseOptions(text.split(" "));
  expect(parse).toThrow(UsageError);
  expect(parse).toThrow(what);
});
