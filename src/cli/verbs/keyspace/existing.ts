// `keyspace create --if-not-exists` on a keyspace that exists. It checks the same settings as
// `ensureKeyspace`, and changes none, so a repeated deployment cannot undo an operator's update.
import type { Command } from "commander";
import { commandLine } from "../../../common/base/text/command-line.ts";
import type { KeyspaceRecord } from "../../../common/wire/api.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import type { CliContext } from "../../context.ts";
import { findKeyspace } from "../directory/keyspaces.ts";
import { CliError } from "../../messages/failure.ts";
import { keyspaceJson } from "../../render/json.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";

const READY_POLL_MS = 100;

/** The options that the command line has named, without the defaults of the others. */
export type GivenOptions = Readonly<Record<string, unknown>>;

export function givenOptions(command: Command): GivenOptions {
  const all = Object.entries(command.opts<GivenOptions>());
  return Object.fromEntries(all.filter(([key]) => command.getOptionValueSource(key) === "cli"));
}

export async function acceptExisting(
  world: VerbWorld,
  context: CliContext,
  name: string,
  given: GivenOptions,
): Promise<void> {
  await withConnection(world, context, async ({ client }, call) => {
    const read = (): Promise<KeyspaceRecord> =>
      findKeyspace(client, name, { ...call, withCounts: true });
    let found = await read();
    // A concurrent command may still be creating it.
    for (
      let ms = 0;
      found.state !== "ready" && ms < context.options.timeoutMs;
      ms += READY_POLL_MS
    ) {
      await world.sleep(READY_POLL_MS);
      found = await read();
    }
    checkExisting(found, given);
    context.print({
      json: () => ({ keyspace: keyspaceJson(found), existed: true }),
      text: () => `Keyspace ${name} exists; nothing was changed.`,
    });
  });
}

/** Throws unless the keyspace can stand in for the one that the command would have created. */
function checkExisting(found: KeyspaceRecord, given: GivenOptions): void {
  const { name, minInSync = 1 } = found;
  const conflict = (what: string, remedy: string): CliError =>
    new CliError({ message: `keyspace ${name} ${what}`, remedy, exit: EXIT.conflict });
  if (found.deleting === true) throw conflict("is being deleted", "try again when it is gone");
  const fixed = [
    ["--kind", found.kind, given["kind"]],
    ["--hash-function", found.hashFunction, given["hashFunction"]],
    ["--data", found.dataKind, given["data"]],
    ["--mode", found.leaseMode, given["mode"]],
    ["--replicas", found.replicas ?? 1, found.replicasUpdated ? undefined : given["replicas"]],
  ] as const;
  for (const [flag, actual, wanted] of fixed) {
    if (wanted === undefined || wanted === actual) continue;
    const isUnstated = flag === "--replicas" && found.replicasUnstated === true;
    const remedy = isUnstated
      ? `run \`${commandLine("keyspace update", [name], { replicas: Number(wanted) })}\``
      : "change the option";
    throw conflict(`exists with ${flag} ${actual}`, `${remedy}, or use another name`);
  }
  if (given["state"] === true && found.hasState !== true)
    throw conflict("exists without --state", "leave the option out, or use another name");
  const wanted = Number(given["minInSync"] ?? 1);
  const isOverruled = found.replicasUpdated === true && (found.replicas ?? 1) < wanted;
  if (minInSync < wanted && !isOverruled) {
    const update = commandLine("keyspace update", [name], { "min-in-sync": wanted });
    throw conflict(`exists with --min-in-sync ${minInSync}`, `raise it with \`${update}\``);
  }
  if (found.state !== "ready") {
    const message = `keyspace ${name} is still being created`;
    throw new CliError({ message, remedy: "try again", exit: EXIT.unavailable });
  }
}
