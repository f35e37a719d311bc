// What the verbs of backups print in common: the header of a backup as JSON, sizes, and the errors
// of single servers.
import type { BackupHeader } from "../../../directory/backup/format.ts";
import { generationOf, type Revision } from "../../../common/base/brands.ts";
import type { Refusal } from "../../../common/wire/api.ts";
import { reasonRow } from "../../../common/wire/errors.ts";
import type { JsonValue } from "../../context.ts";
import { CliError } from "../../messages/failure.ts";

export function headerJson(header: BackupHeader): Readonly<Record<string, JsonValue>> {
  const { clusterId, clusterName, createdAtMs, groups, productVersion, serverId } = header;
  return {
    clusterId,
    clusterName,
    serverId,
    productVersion,
    createdAt: new Date(createdAtMs).toISOString(),
    generation: generationOf(groups[0]?.revision ?? (0 as Revision)),
    groups: groups.map(({ group, revision }) => ({ group, revision: String(revision) })),
  };
}

export function sizeText(bytes: number): string {
  if (bytes < 2 ** 10) return `${bytes} bytes`;
  if (bytes < 2 ** 20) return `${(bytes / 2 ** 10).toFixed(1)} KiB`;
  return `${(bytes / 2 ** 20).toFixed(1)} MiB`;
}

/** For calls that go to one certain server, past the client's retries. */
export function refusedError(address: string, { message, reason }: Refusal): CliError {
  const named = message.includes(address) ? message : `${address}: ${message}`;
  return new CliError({ message: named, reason, exit: reasonRow(reason).exit });
}
