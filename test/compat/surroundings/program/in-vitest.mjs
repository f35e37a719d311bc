// The application in a test of Vitest, with every timer faked that it fakes by default.
import { connect } from "cadastre";
import { openLevelStore } from "cadastre/level";
import { run } from "./application.cjs";

test("the application", () =>
  run({ connect, openLevelStore }, { fake: () => vi.useFakeTimers(), restore: () => vi.useRealTimers() }));
