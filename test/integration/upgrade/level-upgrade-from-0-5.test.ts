// An upgrade of servers and `cadastre/level` nodes from release 0.5.0.
import { testLevelUpgrade } from "./level-upgrade.ts";

await testLevelUpgrade("0.5.0");
