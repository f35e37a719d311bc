// The keyspace that a verb is about. Some verbs take it as their argument and others by --keyspace,
// so the former accept the option, too.
import type { Command } from "commander";
import { usageError } from "../../messages/failure.ts";
import { parseName } from "./options.ts";

/** Adds the argument and the option, and runs the action with the name from either. */
export function keyspaceAction<Options>(
  command: Command,
  description: string,
  action: (name: string, options: Options) => Promise<void>,
): Command {
  return command
    .argument("[keyspace]", description, parseName)
    .option("--keyspace <name>", "keyspace name, instead of the argument", parseName)
    .action((given: string | undefined, options: Options & { readonly keyspace?: string }) => {
      const name = given ?? options.keyspace;
      if (name === undefined) {
        throw usageError("the keyspace is missing", "name it as the argument, or with --keyspace");
      }
      if ((options.keyspace ?? name) !== name) {
        throw usageError(`two keyspaces are named, ${name} and ${options.keyspace}`, "name one");
      }
      return action(name, options);
    });
}
