// The flags that say where a request has its key. They can be repeated and mixed, and
// run.ts checks their values.
import type { Command } from "commander";

export interface KeyFlags {
  readonly keyPath?: readonly string[];
  readonly keyHeader?: readonly string[];
  readonly keyQuery?: readonly string[];
  readonly keyCookie?: readonly string[];
  readonly keyHost?: true;
}

export function addKeyFlags(command: Command): Command {
  return command
    .option(
      "--key-path <pattern>",
      "read the key from the path, as in /tenants/:key; repeatable",
      gather,
    )
    .option("--key-header <name>", "read the key from this header; repeatable", gather)
    .option("--key-query <name>", "read the key from this query parameter; repeatable", gather)
    .option("--key-cookie <name>", "read the key from this cookie; repeatable", gather)
    .option("--key-host", "use the host name as the key, in lower case and without the port");
}

function gather(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, text];
}
