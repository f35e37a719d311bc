// Detects a server that would listen on loopback by accident. It listens on the host of its own
// entry in `cluster.servers`, and many systems map a machine's own name to 127.0.1.1 in /etc/hosts.
// The other machines resolve that name to the real address, where nothing then listens.
// A wildcard as a listed peer address has the same effect.
import { lookup } from "node:dns/promises";
import { isIP } from "node:net";
import { networkInterfaces } from "node:os";
import { isLoopback, KINDS, wildcardsIn } from "./complete.ts";
import { type ServerConfig, splitAddress } from "./schema.ts";

export interface HostNetwork {
  readonly addressOf: (host: string) => Promise<string | undefined>;
  readonly interfaceAddresses: () => readonly string[];
}

/** One line if a peer port could be dialled only on its own machine, and a server is elsewhere. */
export async function ownNameProblem(
  { cluster, listen }: Pick<ServerConfig, "cluster" | "listen">,
  network: HostNetwork = { addressOf, interfaceAddresses },
): Promise<string | undefined> {
  const problem = wildcardsIn(cluster.servers, ["peer"])[0] ?? (await loopbackIn(listen, network));
  if (problem === undefined) return undefined;
  const found = await Promise.all(
    cluster.servers.map(({ peer }) => network.addressOf(splitAddress(peer).host)),
  );
  const local = new Set(["0.0.0.0", "::", ...network.interfaceAddresses()]);
  const isHere = (one: string | undefined): boolean =>
    one === undefined || isLoopback(one) || local.has(one);
  return found.every(isHere) ? undefined : problem;
}

async function loopbackIn(
  listen: ServerConfig["listen"],
  network: HostNetwork,
): Promise<string | undefined> {
  const { host } = splitAddress(listen.peer);
  // An explicit loopback address is deliberate, for example behind a tunnel.
  if (isIP(host) !== 0 || isLoopback(host)) return undefined;
  const bound = await network.addressOf(host);
  if (bound === undefined || !isLoopback(bound)) return undefined;
  const kinds = KINDS.filter((kind) => splitAddress(listen[kind]).host === host);
  const entries = kinds.map((kind) => `${kind}: "0.0.0.0:${splitAddress(listen[kind]).port}"`);
  return (
    `listen.peer: ${host} resolves to the loopback address ${bound} on this machine, so the ` +
    `other servers cannot connect; map ${host} to its network address in /etc/hosts, or set ` +
    `listen: {${entries.join(", ")}}`
  );
}

/** The address that a listener on this host gets. Listening and dialling report a failed lookup. */
async function addressOf(host: string): Promise<string | undefined> {
  return (await lookup(host).catch(() => undefined))?.address;
}

function interfaceAddresses(): string[] {
  try {
    return Object.values(networkInterfaces()).flatMap((all = []) => all.map((one) => one.address));
  } catch {
    // A sandbox may forbid listing the interfaces.
    return [];
  }
}
