/** Faults of processes: killed and started again on the same disk, or stopped for a while. */

import { type Disturbance, drawServer, type Field, type Injected } from "./disturbance.ts";

export const PROCESS_FAULTS: readonly Disturbance[] = [
  {
    name: "server-killed",
    kind: "fault",
    inject: async (field, prng) => killServers(field, [await drawServer(field, prng)]),
  },
  {
    name: "all-servers-killed",
    kind: "fault",
    inject: (field) => killServers(field, field.cluster.ids),
  },
  {
    name: "server-stopped",
    kind: "fault",
    inject: async (field, prng) => stopServer(field, await drawServer(field, prng)),
  },
  {
    name: "owner-killed",
    kind: "fault",
    inject: (field, prng) => field.owners.kill(prng),
  },
];

async function killServers(
  { cluster }: Field,
  ids: readonly number[],
): Promise<Injected | undefined> {
  const running = ids.filter((id) => cluster.processes.isRunning(id));
  if (running.length === 0) return undefined;
  await Promise.all(running.map((id) => cluster.server(id).kill()));
  return {
    what: `server ${running.join(", ")}`,
    servers: running,
    heal: async () => {
      await Promise.all(running.map((id) => cluster.server(id).start()));
    },
  };
}

function stopServer({ cluster }: Field, id: number): Promise<Injected | undefined> {
  if (!cluster.processes.isRunning(id)) return Promise.resolve(undefined);
  cluster.processes.signal(id, "SIGSTOP");
  return Promise.resolve({
    what: `server ${id}`,
    servers: [id],
    heal: () => cluster.processes.signal(id, "SIGCONT"),
  });
}
