// The application in a test of node:test, with every timer faked that it fakes by default.
import { test } from "node:test";
import { connect } from "cadastre";
import { openLevelStore } from "cadastre/level";
import { run } from "./application.cjs";

await test("the application", ({ mock }) =>
  run({ connect, openLevelStore }, { fake: () => mock.timers.enable(), restore: () => mock.timers.reset() }));
