// What `cadastre dev` shows of a start, by how that start ends.
import { expect, test } from "vitest";
import { createVoice } from "../../src/cli/verbs/dev/voice.ts";

const [INFO, WARNING] = ["12:00:00.000 s1 became leader", "12:00:00.000 s1 WARN disk slow"];
const [WAITING, REASON] = ["cadastre: waiting for servers to start", "cadastre: no leader yet"];

test.each([
  ["ready", [WAITING, WARNING, INFO]],
  ["failed", [WAITING, INFO, WARNING, REASON, REASON, INFO]],
] as const)("a slow start says so once, and then ends as %s", (outcome, lines) => {
  let output = "";
  const sink = { write: (text: string) => void (output += text), columns: undefined };
  const voice = createVoice(sink, "pretty");
  voice.pass(INFO);
  voice.pass(WARNING);
  voice.note("waiting", "no leader yet");
  voice.note("waiting", "no leader yet");
  expect(output).toBe(`${WAITING}\n`);
  voice.endStart(outcome);
  voice.pass(INFO);
  expect(output.trimEnd().split("\n")).toEqual(lines);
});
