// Every command, loaded at once, for tests and tools that walk the whole command tree. The binary
// loads only what it needs: see src/cli/command-loaders.ts.
import { loadCommands } from "../../src/cli/command-loaders.ts";
import type { CommandModule } from "../../src/cli/context.ts";

export const COMMANDS: readonly CommandModule[] = await loadCommands([]);
