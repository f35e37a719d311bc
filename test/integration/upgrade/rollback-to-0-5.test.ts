// An upgrade with a held cluster version, and the way back to release 0.5.0.
import { testRollback } from "./rollback.ts";

await testRollback("0.5.0");
