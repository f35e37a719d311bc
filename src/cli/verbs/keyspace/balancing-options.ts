// The options of `keyspace update` that say how the keyspace is balanced. They go to the cluster
// in a call of their own, because they need a later cluster version than the other options.
import { type Command, Option } from "commander";
import type { CallOptions } from "../../../library/client/calls/call.ts";
import type { Client } from "../../../library/client/client.ts";
import type {
  BalanceBy,
  KeyspaceRecord,
  UpdateBalancingRequest,
} from "../../../common/wire/api.ts";
import { usageError } from "../../messages/failure.ts";
import { parseSize } from "../move/sizes.ts";

export interface Options {
  readonly balanceBy?: BalanceBy;
  readonly balancer?: "act" | "advise";
  readonly splitAbove?: number;
}

type Settings = Omit<UpdateBalancingRequest, "requestId" | "keyspace">;

export function addOptions(command: Command): void {
  const by = new Option("--balance-by <measure>", "what automatic placement evens out");
  const mode = new Option("--balancer <mode>", "advise: only plan; see `balancer plan`");
  command
    .addOption(by.choices(["count", "load"]))
    .addOption(mode.choices(["act", "advise"]))
    .option("--split-above <size>", "by load: split larger ranges; 0 turns it off", (text) =>
      text === "0" ? 0 : parseSize(text),
    );
}

/** undefined: no such option is given. */
export function settingsOf(options: Options): Settings | undefined {
  const { balanceBy, balancer, splitAbove } = options;
  if ((balanceBy ?? balancer ?? splitAbove) === undefined) return undefined;
  return { balanceBy, adviseOnly: balancer && balancer === "advise", splitBytes: splitAbove };
}

/** Returns the lines to print. */
export async function update(
  client: Client,
  { name, placement }: KeyspaceRecord,
  options: Options,
  call: CallOptions,
): Promise<string[]> {
  const settings = settingsOf(options);
  if (settings === undefined) return [];
  if (settings.balanceBy === "load" && placement !== "auto") {
    throw usageError("--balance-by: only for automatic placement", "add --placement auto");
  }
  await client.keyspaces.updateBalancing({ keyspace: name, ...settings }, call);
  return [`Keyspace ${name}: ${balancingText(settings)}.`];
}

export function balancingText({ adviseOnly, balanceBy, splitBytes }: Settings): string {
  const splits = splitBytes === 0 ? "no splits by size" : `splits above ${splitBytes} bytes`;
  return [
    ...(balanceBy === undefined ? [] : [`balanced by ${balanceBy}`]),
    ...(adviseOnly === undefined ? [] : [`the balancer ${adviseOnly ? "only advises" : "acts"}`]),
    ...(splitBytes === undefined ? [] : [splits]),
  ].join(", ");
}
