/**
 * A client that starts thousands of grants at once, with default options. Calls take no virtual
 * time by themselves, so every process is given the speed of a small machine.
 */

import { CoordinationError } from "../../../src/library/client/errors.ts";
import { ignoreFailure } from "../../chaos/history/ask-grant.ts";
import type { Party } from "../actors/party.ts";
import { must } from "../properties/must.ts";
import type { SimWorld } from "../world.ts";
import { throttle } from "./injections.ts";
import { emptyGrant } from "./probe.ts";

/** About 3,000 calls a second. */
const CALLBACK_MS = 0.3;

export function flood(world: SimWorld, party: Party, calls: number): void {
  for (const { clock } of [party, ...world.servers.all]) throttle(world, clock, CALLBACK_MS);
  const request = emptyGrant(world);
  const burst = Array.from({ length: Math.round(calls) }, () =>
    party.client.ownership.grant(request).then(
      () => undefined,
      (error: unknown) => (error instanceof CoordinationError ? error : ignoreFailure(error)),
    ),
  );
  const judge = (results: readonly (CoordinationError | undefined)[]): void => {
    const errors = results.filter((error) => error !== undefined);
    const what = `${errors.length} of ${results.length} grants failed: ${errors[0]?.message}`;
    must(errors.length === 0, 48, what);
  };
  Promise.all(burst).then(judge).catch(world.onBug);
}
