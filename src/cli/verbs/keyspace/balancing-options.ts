// The options that say how a keyspace is balanced. `keyspace update` sends them in the balancer's
// own call, so that they take effect together with `--balancer`.
import { type Command, Option } from "commander";
import type { CallOptions } from "../../../library/client/calls/call.ts";
import type { Client } from "../../../library/client/client.ts";
import type {
  BalanceBy,
  KeyspaceRecord,
  UpdateBalancingRequest,
} from "../../../common/wire/api.ts";
import { usageError } from "../../messages/failure.ts";

export interface Options {
  readonly balanceBy?: BalanceBy;
  readonly balancer?: "act" | "advise";
  readonly splitAbove?: number;
}

type Settings = Omit<UpdateBalancingRequest, "requestId" | "keyspace">;

export function addOptions(command: Command): void {
  const mode = new Option("--balancer <mode>", "advise: only plan; see `balancer plan`");
  command.addOption(mode.choices(["act", "advise"]));
}

export function checkPlacement(options: Options, placement: KeyspaceRecord["placement"]): void {
  if (options.balanceBy === "load" && placement !== "auto") {
    throw usageError("--balance-by: only for automatic placement", "add --placement auto");
  }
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
  checkPlacement(options, placement);
  await client.keyspaces.updateBalancing({ keyspace: name, ...settings }, call);
  return [`Keyspace ${name}: ${balancingText(settings)}.`];
}

export function balancingText({
  adviseOnly,
  balanceBy,
  splitBytes,
}: Omit<Settings, "balanceBy"> & Pick<KeyspaceRecord, "balanceBy">): string {
  const when = balanceBy === "load" ? "" : " while it is balanced by load";
  const splits = splitBytes === 0 ? "no splits by size" : `splits above ${splitBytes} bytes${when}`;
  return [
    ...(balanceBy === undefined ? [] : [`balanced by ${balanceBy}`]),
    ...(adviseOnly === undefined ? [] : [`the balancer ${adviseOnly ? "only advises" : "acts"}`]),
    ...(splitBytes === undefined ? [] : [splits]),
  ].join(", ");
}
