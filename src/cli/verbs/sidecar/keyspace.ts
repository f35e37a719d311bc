// Finds the keyspace of a sidecar or gateway. A sidecar that runs its service creates a missing
// one, so that one command is enough to start.
import type { KeyspaceRecord, RangeRecord } from "../../../common/wire/api.ts";
import { systemTimers } from "../../../directory/server/transport/system.ts";
import { asCoordinationError, CoordinationError } from "../../../library/client/errors.ts";
import { keyspacesByName } from "../../../library/client/shards/keyspace-list.ts";
import { untilAvailable } from "../../../library/client/until-available.ts";
import { missingKeyspace } from "./checks.ts";
import type { Parts } from "./parts.ts";

const UNOWNED_MAX = 1_000;
const UNOWNED_MS = 2_000;

export interface FoundKeyspace {
  readonly record: KeyspaceRecord;
  /** It was missing. Another sidecar may have been the one to create it. */
  readonly isCreated: boolean;
}

/** Waits for the cluster. Resolves to undefined if the process was asked to stop first. */
export function readKeyspace(parts: Parts, mayCreate = false): Promise<FoundKeyspace | undefined> {
  const { cadastre, routing, signal, start } = parts;
  const name = routing.keyspace;
  return start.register(signal, async (waiting) => {
    const records = await untilAvailable(() => keyspacesByName(cadastre.client, { signal }), {
      ...waiting,
      timers: systemTimers,
    });
    const record = records.get(name);
    if (record !== undefined) return { record, isCreated: false };
    if (!mayCreate) throw missingKeyspace(name);
    try {
      const created = await cadastre.ensureKeyspace(name, { data: "none", ...waiting });
      return { record: created, isCreated: true };
    } catch (error) {
      const isDenied = error instanceof CoordinationError && error.reason === "DENIED";
      throw isDenied ? missingKeyspace(name, true) : error;
    }
  });
}

/** The ranges without an owner. A list that is cut short costs only a restart of the service. */
export async function unownedRanges(parts: Parts): Promise<readonly RangeRecord[]> {
  const { cadastre, routing, signal } = parts;
  try {
    const { ranges } = await cadastre.client.directory.listRanges(
      { keyspace: routing.keyspace, unownedOnly: true, pageSize: UNOWNED_MAX },
      { deadlineMs: UNOWNED_MS, signal },
    );
    return ranges;
  } catch (error) {
    asCoordinationError(error);
    return [];
  }
}
