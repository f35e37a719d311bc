/**
 * The tests of `npm run verify`, and the source that each is about. A name stands for a folder or a
 * file, and names are separated by spaces. Tests are named from `test`, and sources from the top.
 */

export interface SlowTests {
  readonly sources: string;
  readonly tests: string;
  /** The 200 seeds of the simulations belong to this row too. */
  readonly hasSeeds?: true;
}

/** A change to one of these concerns every row. */
export const SHARED_SOURCES = `src/common/base src/common/wire proto package-lock.json test/kit
  test/vitest.config.ts test/typescript.mjs`;

export const SLOW_TESTS: readonly SlowTests[] = [
  {
    sources: `src/directory/raft src/directory/replica src/directory/machine src/directory/server
      src/directory/balancer src/directory/fanout src/directory/storage src/library/client
      src/library/fence src/library/node src/library/replication src/library/work src/testing
      test/sim test/sim/invariants src/library/join src/library/request`,
    tests: `sim/data/moves sim/data/splits sim/gray/gray sim/gray/waits/waits
      sim/gray/overload/mutants sim/heartbeats/mutants sim/data/tools/mutants
      sim/data/fleet/mutants sim/planner/seeds sim/week`,
    hasSeeds: true,
  },
  {
    sources: "src/directory/raft test/sim test/sim/invariants",
    tests: `sim/determinism sim/main sim/runner sim/explore sim/mutants/verdicts sim/data/mixed
      sim/properties/healing docs/commands/simulations`,
  },
  {
    sources: `src/directory/raft src/directory/replica src/directory/net src/directory/server
      src/common/channel src/library/client src/library/fence test/chaos test/chaos/history`,
    tests: `integration/history integration/soak integration/chaos/harness integration/chaos/short
      integration/chaos/turnover integration/chaos/partial-partition
      integration/members/operators-path integration/members/placed-shards
      integration/members/moved integration/members/longer-list
      integration/members/idle-clients integration/demo/routing`,
  },
  {
    sources: `src/directory/machine src/directory/server/features/lineage src/library/fence
      src/library/replication test/directory/server/lineage`,
    tests: "directory/server/lineage/three-copies directory/server/lineage/histories/many",
  },
  {
    sources: "src/directory/storage src/common/disk test/chaos/disk",
    tests: "integration/storage/disk-use integration/storage/real-disks integration/soak/long-log",
  },
  {
    sources: "src/library/level src/library/fence/stores src/common/disk test/chaos/disk",
    tests: "integration/storage/node-power-cuts",
  },
  {
    sources: "src/directory/backup src/directory/server/features/backups src/common/tls",
    tests: "integration/backup/drill integration/backup/placed integration/backup/trial",
  },
  {
    sources: "src/common/tls src/directory/server/transport/auth src/library/replication/grpc",
    tests: "integration/security/modes",
  },
  {
    sources: `docs/operate src/common/tls src/cli/flags src/cli/verbs src/directory/server/config
      src/library/connect/connect.ts src/library/replication/grpc`,
    tests: "integration/security/three-machines",
  },
  {
    sources: `src/directory/raft src/directory/machine src/directory/storage src/directory/net
      src/directory/server src/library/fence src/library/replication`,
    tests: "integration/upgrade/rollback",
  },
  {
    sources: `src/common/disk src/directory/backup src/directory/machine src/directory/storage
      src/library/fence src/library/level src/library/node src/library/replication src/cli/archive
      src/library/join src/library/request`,
    tests: `compat/replicated/older-data compat/replicated/data-of-0-5
      compat/replicated/data-of-0-6`,
  },
  {
    sources: "src/directory/fanout src/directory/router src/directory/server/features/watch",
    tests: "integration/watchers/crowd",
  },
  {
    sources: `src/directory/balancer src/library/node src/library/replication src/library/level
      src/cli/demo src/library/join src/library/request`,
    tests: `integration/demo/balance integration/demo/hot-keys integration/demo/large-move
      integration/counters integration/placement integration/api/rolling-restart`,
  },
  {
    sources: `src/library/proxy src/library/http src/cli/sidecar src/cli/verbs/sidecar
      src/library/http-client src/library/request src/library/routes`,
    tests: `integration/sidecar-load integration/counters integration/sidecar-software/mcp
      integration/sidecar-software/socket-io integration/sidecar-software/y-websocket
      integration/sidecar/verbs integration/security/every-address`,
  },
  {
    sources: `deploy/haproxy deploy/nginx docs/build/routing-tier.md docs/examples/python-tier
      src/library/proxy src/cli/sidecar src/directory/server/features/watch test/bench/sidecar
      src/library/request`,
    tests: "integration/routing-tier",
  },
  {
    sources: "src/cli/sidecar/child",
    tests: "integration/sidecar-child/tree integration/sidecar-child/wrappers",
  },
  { sources: "src/cli/process src/directory/server/process", tests: "integration/cli/terminal" },
  {
    sources: "src/library/postgres test/library/postgres docs",
    tests: `integration/postgres/builders integration/postgres/documented
      integration/postgres/fronts integration/postgres/owners`,
  },
  {
    sources: "src/cli/importers src/cli/verbs/import src/common/keys",
    tests: "integration/import/large-import integration/import/limits integration/placement",
  },
  {
    sources: "src/directory/console src/directory/admin src/directory/health",
    tests: "integration/console integration/http/event-source integration/http/documented",
  },
  {
    sources: "src/cli src/directory/admin src/directory/server/process src/directory/health",
    tests: `compat/released-output integration/cli/bad-circumstances integration/cli/dev
      integration/cli/dev-cluster integration/cli/failed-output`,
  },
  {
    sources: `src/directory/server/transport src/directory/router src/common/channel
      src/library/client`,
    tests: "integration/cli/greedy-clients integration/grpc/mass-cancel",
  },
  {
    sources: "README.md docs src/cli test/docs",
    tests: `integration/tour integration/cli/manual integration/http/documented
      docs/commands/simulations`,
  },
  {
    sources: "docs/build docs/examples proto src/directory/server/features/heartbeat",
    tests: `integration/foreign/python-node integration/foreign/go-node
      directory/server/heartbeat/large-node`,
  },
  {
    sources: `docs/examples proto src/directory/server/features/heartbeat
      src/directory/machine/shard/moves test/integration/foreign`,
    tests: `integration/foreign/redis/disk integration/foreign/redis/faults
      integration/foreign/redis/operations`,
  },
  {
    sources: `docs/examples/sqlite-tenants src/directory/balancer src/library/node
      src/library/proxy src/library/join src/library/request`,
    tests: "integration/sqlite-tenants",
  },
  {
    sources: "src/directory/balancer src/directory/server/features",
    tests: "directory/server/heartbeat/large-fleet",
  },
  {
    sources: `package.json .ci docs/build src/index.ts src/library src/cli/cadastre.cjs
      src/common/code-cache src/common/package-root.ts`,
    tests: "integration/api/install",
  },
  {
    sources: `package.json .ci src/index.ts src/library src/cli src/common
      src/directory/server/process test/integration/tracing/preload.cjs`,
    tests: "compat/surroundings",
  },
  {
    sources: `deploy docker-compose.yml src/directory/server/config src/directory/admin
      src/cli/cadastre.cjs`,
    tests: "integration/deploy",
  },
  {
    sources: `package.json .ci src/cli/cadastre.cjs src/cli/node-version.cjs
      src/cli/npm-parent.cjs`,
    tests: "cli/bootstrap",
  },
  {
    sources: `deploy/prometheus docs/operate src/directory src/common/channel src/common/tls
      src/library/client src/cli/verbs`,
    tests: "integration/drill",
  },
  {
    sources: `src/library/node src/library/level src/library/replication src/library/request
      src/library/http src/library/proxy src/cli/sidecar src/cli/archive src/testing/replication
      test/sim/data`,
    tests: "sim/data/state/many integration/state-ledger",
  },
  {
    sources: "src/cli/sidecar/state src/cli/sidecar/child test/integration/sidecar-state",
    tests: "integration/sidecar-state/stock-clients",
  },
  { sources: "test/bench", tests: "integration/bench" },
  {
    sources: `src/library/proxy src/library/node src/cli/sidecar src/cli/verbs/sidecar
      src/directory/balancer docs/build/http-services.md test/integration/sidecar-software
      src/library/join src/library/request`,
    tests: "integration/sidecar-memory/rows",
  },
];

export function namesIn(list: string): string[] {
  return list.split(/\s+/);
}

/** Whether a path is the given file, or lies in the given folder. */
export function isWithin(file: string, folderOrFile: string): boolean {
  return file === folderOrFile || file.startsWith(`${folderOrFile}/`);
}

export function isAmong(testFile: string, tests: string): boolean {
  return namesIn(tests).some((name) => isWithin(testFile.replace(".test.ts", ""), `test/${name}`));
}
