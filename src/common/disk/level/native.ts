/**
 * LevelDB behind a module of ours. The build turns a dynamic import of this into a `require`, which
 * works where `import()` does not, as in Jest.
 */

import { Level } from "level";

export const NativeLevel: typeof Level = Level;
