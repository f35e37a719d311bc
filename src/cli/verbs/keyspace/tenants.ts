// What the verbs say about a keyspace's tenants, and the question that they ask before a boundary
// parts one. The cluster accepts such a boundary, because an operator may want it.
import { Option } from "commander";
import type { Bytes } from "../../../common/base/bytes.ts";
import type { TenantSettings } from "../../../common/base/keyspace-settings.ts";
import { printableLine } from "../../../common/base/text/printable.ts";
import { partedTenant } from "../../../common/keys/composite/tenants.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import type { CliContext } from "../../context.ts";
import { CliError } from "../../messages/failure.ts";
import { keyText } from "../../render/keys.ts";
import { countText } from "../../render/table.ts";
import type { VerbWorld } from "../../verb-world.ts";

/** undefined: the keyspace has no tenants. */
export function tenantsText({ tenantFields, tenantSeparator }: TenantSettings): string | undefined {
  if (tenantFields) return `tenants of ${countText(tenantFields, "tuple field")}`;
  return tenantSeparator ? `tenants end at "${printableLine(tenantSeparator)}"` : undefined;
}

export function partingOption(): Option {
  return new Option("--yes", "do not ask if a split key is inside a tenant");
}

/** Names the first of the keys that is inside a tenant. undefined: none is. */
export function partingText(settings: TenantSettings, keys: readonly Bytes[]): string | undefined {
  for (const key of keys) {
    const tenant = partedTenant(settings, key);
    if (tenant === undefined) continue;
    const [at, start, end] = [key, tenant.startKey, tenant.endKey].map((one) =>
      keyText(one, "range"),
    );
    return `${at} is inside the tenant [${start}, ${end})`;
  }
  return undefined;
}

/** Throws unless the operator agrees. A script, without a terminal or with JSON, needs `--yes`. */
export async function confirmParting(
  { context, world }: { readonly context: CliContext; readonly world: VerbWorld },
  settings: TenantSettings,
  keys: readonly Bytes[],
  { yes }: { readonly yes?: boolean },
): Promise<void> {
  const parting = yes === true ? undefined : partingText(settings, keys);
  if (parting === undefined) return;
  const question = `The key ${parting}, which may then get two owners. Split it anyway? [y/N] `;
  const answer = context.options.output === "json" ? undefined : await world.ask(question);
  if (/^y(es)?$/i.test(answer?.trim() ?? "")) return;
  throw new CliError({
    message: `nothing was changed, because ${parting}`,
    remedy: "split at the tenant's start or end, or add --yes",
    exit: EXIT.conflict,
  });
}
