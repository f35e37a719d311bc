// The fleet version in the CLI (law 63): what `status` says of it, and
// `cadastre cluster raise-fleet-version`.
import type { Command } from "commander";
import { FIRST_FLEET_VERSION } from "../../../common/base/cluster-version.ts";
import { named } from "../../../common/base/text/named.ts";
import type { ClusterStatus, NodeRecord } from "../../../common/wire/api.ts";
import { EXIT } from "../../../common/wire/errors.ts";
import type { CliContext } from "../../context.ts";
import { CliError } from "../../messages/failure.ts";
import { addExamples } from "../../messages/help.ts";
import { type VerbWorld, withConnection } from "../../verb-world.ts";

const RAISE_FLEET_COMMAND = "cadastre cluster raise-fleet-version";

export interface Fleet {
  readonly version: number;
  readonly isBehind: boolean;
  /** The nodes that keep it below the cluster version. */
  readonly heldBy: readonly NodeRecord[];
}

export function fleetOf(
  { clusterVersion = 0, fleetVersion: version = FIRST_FLEET_VERSION }: ClusterStatus,
  nodes: readonly NodeRecord[],
): Fleet {
  const isBehind = version < clusterVersion;
  const isOlder = ({ fleetVersion = FIRST_FLEET_VERSION }: NodeRecord): boolean =>
    fleetVersion < clusterVersion;
  return { version, isBehind, heldBy: isBehind ? nodes.filter(isOlder) : [] };
}

/** Says what the fleet version waits for, if anything. */
export function fleetLines({ heldBy, isBehind, version }: Fleet): string[] {
  if (!isBehind) return [];
  const anyway = `to raise it anyway, run \`${RAISE_FLEET_COMMAND}\``;
  if (heldBy.length === 0)
    return [`fleet version ${version} waits for a node of this release (${anyway})`];
  // A stopped node is the one that an operator overlooks.
  const ids = heldBy
    .toSorted((a, b) => Number(a.sessionOpen) - Number(b.sessionOpen))
    .map(({ nodeId, sessionOpen }) => (sessionOpen ? nodeId : `${nodeId} (stopped)`));
  return [
    `fleet version ${version} is held back by ${named(ids)}`,
    "  restart each with this release, or remove it with `cadastre node remove ID`;",
    `  ${anyway}`,
  ];
}

export function registerRaiseFleet(cluster: Command, context: CliContext, world: VerbWorld): void {
  const command = cluster
    .command("raise-fleet-version")
    .description(
      "Raise the fleet version although some nodes do not report it, as those in other " +
        "languages do not. It never goes back, and clients of older releases may stop working.",
    )
    .option("--yes", "confirm that all clients, routers and gateways are upgraded")
    .action(({ yes }: { readonly yes?: boolean }) =>
      withConnection(world, context, async ({ client }, call) => {
        const dryRun = yes !== true;
        const { fleetVersion, previous } = await client.cluster.raiseFleetVersion({ dryRun }, call);
        const isRaised = previous < fleetVersion;
        if (dryRun && isRaised) {
          throw new CliError({
            message: `fleet version ${fleetVersion} is for good, and may stop older clients`,
            remedy: "upgrade all clients, routers and gateways, and add --yes",
            exit: EXIT.conflict,
          });
        }
        context.print({
          json: () => ({ fleetVersion, raised: isRaised }),
          text: () => `The fleet version is ${isRaised ? "now" : "already"} ${fleetVersion}.`,
        });
      }),
    );
  addExamples(command, [
    { run: `npx ${RAISE_FLEET_COMMAND} --yes`, does: "after the last client is upgraded" },
  ]);
}
