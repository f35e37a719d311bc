// Captures process warnings, for tests of input that the library ignores.
import { onTestFinished, vi } from "vitest";

/** Collects the texts that go to `process.emitWarning` until the test ends. */
export function processWarnings(): string[] {
  const texts: string[] = [];
  const spy = vi.spyOn(process, "emitWarning");
  spy.mockImplementation((warning) => void texts.push(String(warning)));
  onTestFinished(() => spy.mockRestore());
  return texts;
}
