/** What can befall a server's data directory: that it is lost, or put back to an earlier day. */

import type { Covered } from "../runner/coverage.ts";
import { type SimServer, STORE_FAULTS, type StoreFault } from "./sim-server.ts";
import type { SimWorld } from "../world.ts";

interface StoreImage {
  readonly disk: ReturnType<SimServer["disk"]["image"]>;
  readonly files: ReturnType<SimServer["files"]["image"]>;
}

function imageOf({ disk, files }: SimServer): StoreImage {
  return { disk: disk.image(), files: files.image() };
}

/** No process has it open. Nobody tells the server. */
function befall(server: SimServer, fault: StoreFault, image: StoreImage): void {
  const { disk, files } = server;
  server.isStoreChanged = true;
  if (fault === "lost" || fault === "logEmptied") disk.rollBack(new Map());
  else disk.rollBack(image.disk);
  if (fault === "lost") {
    files.rollBack(new Map());
    server.isCreated = false;
  } else if (fault === "rolledBack") files.rollBack(image.files);
}

const STORE_FAULT_NAMES: Readonly<Record<StoreFault, Covered>> = {
  lost: "storesLost",
  logEmptied: "logsEmptied",
  logRolledBack: "logsRolledBack",
  rolledBack: "storesRolledBack",
};

/** Twice those that no store can tell of itself. */
const DRAWN: readonly StoreFault[] = [...STORE_FAULTS, "lost", "rolledBack"];

/** Once all have met, and of so few that what the others hold is enough. */
export function hitStore(world: SimWorld, later: (run: () => void) => void): void {
  const { margins, members, prng, servers, trace } = world;
  if (!servers.areFormed) return;
  const server = prng.pick(servers.all.filter(({ hitBy }) => hitBy === undefined));
  if (!server.isAdmitted || !margins.canLose(new Set([...members.lost, server.id]))) return;
  const image = imageOf(server);
  const fault = prng.pick(DRAWN);
  server.hitBy = fault;
  const hit = (): void => {
    trace.count(STORE_FAULT_NAMES[fault]);
    servers.kill(server);
    befall(server, fault, image);
    if (fault === "lost") members.addAgain(server).catch(world.onBug);
  };
  // Something must have been promised since the image.
  if (fault === "logRolledBack" || fault === "rolledBack") later(hit);
  else hit();
}
