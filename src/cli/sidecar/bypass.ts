/**
 * Finds out whether callers can reach a service past its sidecar (law 58). Such a request would
 * reach an instance that may not own its key, with `cadastre-*` headers of the caller's choice.
 */

import { networkInterfaces } from "node:os";
import { loopbackBinding } from "../../common/tls/loopback.ts";
import { isLoopback } from "../../directory/server/config/complete.ts";
import { splitAddress } from "../../directory/server/config/schema.ts";
import { usageError } from "../messages/failure.ts";
import { firstAnswering } from "./child/ports.ts";

/** Linux routes all of 127/8 to this machine, so a service on every address answers here too. */
const ANY_ADDRESS = "127.255.255.254";
const OVERRIDE = "or give --allow-bypass if a firewall lets only this sidecar in";

export interface BypassFacts {
  /** host:port of a service that answers. */
  readonly upstream: string;
  /** The addresses on which the sidecar itself listens. */
  readonly own: readonly (string | undefined)[];
  /** The service has been given HOST and PORT. */
  readonly hasVariables: boolean;
  /** The sidecar serves already, so neither a resolver nor an unrelated program may stop it. */
  readonly isServing: boolean;
}

/** The error with which the sidecar refuses the service, if it must. */
export async function bypassError(facts: BypassFacts): Promise<Error | undefined> {
  const { hasVariables, isServing, own, upstream } = facts;
  const { port } = splitAddress(upstream);
  if (!isServing && (await loopbackBinding(upstream)) === undefined) {
    return usageError(
      `the service at ${upstream} is on the network, so callers can reach it past the sidecar`,
      `run it beside the sidecar on 127.0.0.1:${port} and give that as --upstream, ${OVERRIDE}`,
    );
  }
  // The sidecar itself may have the same port on another address.
  if (own.some((one) => one !== undefined && splitAddress(one).port === port)) return undefined;
  const isLinux = process.platform === "linux";
  const hosts = [...(isLinux ? [ANY_ADDRESS] : []), ...(isLinux && isServing ? [] : otherHosts())];
  const answers = await Promise.all(hosts.map((one) => firstAnswering([`${one}:${port}`])));
  const open = answers.find((one) => one !== undefined);
  if (open === undefined) return undefined;
  const where = open.startsWith(`${ANY_ADDRESS}:`) ? "every address" : open;
  const how = hasVariables
    ? "$HOST, as in listen(process.env.PORT, process.env.HOST) or --bind $HOST:$PORT"
    : `127.0.0.1, as in listen(${port}, "127.0.0.1") or --bind 127.0.0.1:${port}`;
  return usageError(
    `the service's port ${port} is open on ${where}, so callers can reach it past the sidecar`,
    `bind it to ${how}, ${OVERRIDE}`,
  );
}

function otherHosts(): readonly string[] {
  return Object.values(networkInterfaces())
    .flatMap((addresses) => addresses ?? [])
    .filter(({ address, scopeid }) => !isLoopback(address) && !scopeid)
    .map(({ address, family }) => (family === "IPv6" ? `[${address}]` : address));
}
