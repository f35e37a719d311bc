// Answers of `GetStatus` as the console reads them.
import type { Group, Status } from "../../../src/directory/console/records.tsx";

export function statusOf(serverId: number, ...groups: readonly Partial<Group>[]): Status {
  const indexes = { commitIndex: "100", appliedIndex: "100", revision: "50" };
  const usual = { group: 1, role: "follower", term: "2", removed: false, ...indexes };
  return {
    header: { serverId },
    clusterName: "test",
    productVersion: `0.${serverId}.0`,
    uptimeMs: String(1_000 * serverId),
    servers: [],
    groups: groups.map((group) => ({ ...usual, ...group })),
  };
}
