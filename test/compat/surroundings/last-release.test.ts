// The last release must fail exactly as table.ts says. That shows that the checks can see those
// faults, and that the program is one which a user of that release could have.
import { LAST_RELEASE } from "../../kit/processes/builds.ts";
import { testSurroundings } from "./suite.ts";

testSurroundings(LAST_RELEASE);
