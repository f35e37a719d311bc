// What the CLI says when it and the servers disagree about TLS.
import { expect, test } from "vitest";
import { failureLine, failureOf } from "../../../src/cli/messages/failure.ts";
import { TLS_ABSENT, TLS_REQUIRED } from "../../../src/common/tls/mode.ts";
import { refusal } from "../../../src/common/wire/refusal.ts";
import {
  deadlineEnded,
  newHistory,
  refused,
} from "../../../src/library/client/calls/call-errors.ts";

const CALL = { name: "getStatus", requestId: undefined };

function lineAfter(...attempts: readonly (readonly [string, string])[]): string {
  const history = newHistory(CALL, 5_000);
  for (const [address, message] of attempts) {
    history.attempts.push({ address, message, reason: "TRANSIENT", elapsedMs: 1 });
  }
  return failureLine(failureOf(deadlineEnded(history)));
}

test("if TLS fails with every server, the line gives that cause and advises no retry", () => {
  const line = lineAfter(["a:1", TLS_ABSENT], ["b:1", TLS_ABSENT], ["a:1", "no answer in 9 ms"]);
  expect(line).toMatch(/^cadastre: the TLS connection failed: the port does not use TLS \(a:1\)/);
  expect(line).toContain("CADASTRE_TLS_CA");
  expect(line).not.toMatch(/try again/i);
});

test("one server without TLS does not hide why the others failed", () => {
  expect(lineAfter(["a:1", TLS_ABSENT], ["b:1", "no leader"])).toMatch(/no leader.*Try again/);
});

test.each([TLS_REQUIRED, "no credential; give a certificate or a token"])(
  "a caller without credentials is told the flags and the variables: %s",
  (message) => {
    const error = refused(refusal("DENIED", message))(newHistory(CALL, 5_000));
    expect(failureLine(failureOf(error))).toMatch(/--tls-ca, --tls-cert.*CADASTRE_TLS_CA/);
  },
);
