/** The environment in which Node processes start with less work: see engine.cjs. */

import { fileURLToPath } from "node:url";

const ENGINE = fileURLToPath(new URL("engine.cjs", import.meta.url));

export const SHORT_LIVED_ENV = { NODE_OPTIONS: `--require ${JSON.stringify(ENGINE)}` };
