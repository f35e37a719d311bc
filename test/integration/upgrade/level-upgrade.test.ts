// An upgrade of servers and `cadastre/level` nodes from the last release.
import { LAST_RELEASE } from "../../kit/processes/builds.ts";
import { testLevelUpgrade } from "./level-upgrade.ts";

await testLevelUpgrade(LAST_RELEASE);
