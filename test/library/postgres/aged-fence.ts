// A schema that is older than any repeat. A new one refuses the repeats from its first second,
// because their results may have been dropped with an earlier schema.
import { FENCE_SQL } from "../../../src/library/postgres/index.ts";

export const AGED_FENCE_SQL = `${FENCE_SQL}
UPDATE cadastre.installation SET results_since = '-infinity'`;
