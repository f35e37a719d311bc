// Finds the keyspace of a sidecar or gateway. A sidecar that runs its service creates a missing
// one, so that one command is enough to start.
import { setTimeout as delay } from "node:timers/promises";
import type { KeyspaceRecord, RangeRecord } from "../../../common/wire/api.ts";
import { systemTimers } from "../../../directory/server/transport/system.ts";
import { asCoordinationError, CoordinationError } from "../../../library/client/errors.ts";
import { keyspacesByName } from "../../../library/client/shards/keyspace-list.ts";
import { untilAvailable } from "../../../library/client/until-available.ts";
import { missingKeyspace } from "./checks.ts";
import type { Parts } from "./parts.ts";

/** The process that creates the keyspace may have started together with this one. */
const CREATED_WITHIN_MS = 10_000;
const READ_AGAIN_MS = 500;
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
    const read = async (): Promise<KeyspaceRecord | undefined> => {
      const only = { names: [name], signal };
      const records = await untilAvailable(() => keyspacesByName(cadastre.client, only), {
        ...waiting,
        timers: systemTimers,
      });
      return records.get(name);
    };
    let record = await read();
    const untilMs = performance.now() + (mayCreate ? 0 : CREATED_WITHIN_MS);
    while (record === undefined && performance.now() < untilMs) {
      await delay(READ_AGAIN_MS);
      if (signal.aborted) return undefined;
      record = await read();
    }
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
