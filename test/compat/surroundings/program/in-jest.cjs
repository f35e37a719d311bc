// The application in a test of Jest, with every timer faked that it fakes by default.
const { connect } = require("cadastre");
const { openLevelStore } = require("cadastre/level");
const { run } = require("./application.cjs");

test("the application", () =>
  run({ connect, openLevelStore }, { fake: () => jest.useFakeTimers(), restore: () => jest.useRealTimers() }));
