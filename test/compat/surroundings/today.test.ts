// Today's build must pass every check in all the surroundings of table.ts.
import { testSurroundings } from "./suite.ts";

testSurroundings("today");
