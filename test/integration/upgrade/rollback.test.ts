// An upgrade with a held cluster version, and the way back to the last release.
import { LAST_RELEASE } from "../../kit/processes/builds.ts";
import { testRollback } from "./rollback.ts";

await testRollback(LAST_RELEASE);
