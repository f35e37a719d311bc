// What is printed when the cluster is ready: addresses, folder, process ids, and three commands
// that can be copied as they stand.
import { existsSync } from "node:fs";
import path from "node:path";
import { shellWord } from "../../../common/base/text/command-line.ts";
import { findLocalCluster, PACKAGE_ROOT } from "../../local-cluster.ts";
import type { ClusterServerEntry } from "./cluster-file.ts";

export function readyWords(args: {
  readonly name: string;
  readonly clusterId: string;
  readonly folder: string;
  readonly servers: readonly ClusterServerEntry[];
  readonly tookMs: number;
  readonly command: string;
  /** Empty when the cluster is found without. */
  readonly endpointsFlag: string;
  /** The folder of certificates. */
  readonly tls?: string | undefined;
}): string {
  const { servers, command, endpointsFlag, tls } = args;
  const scheme = tls === undefined ? "http" : "https";
  const count = serverCount(servers.length);
  // A node's directory belongs to one cluster, and `dev --fresh` starts another in this folder.
  const nodeData = shellWord(path.join(args.folder, `n1-${args.clusterId.slice(0, 8)}`));
  const verbs = [
    "status",
    "keyspace create demo --kind hash --partitions 4 --data none --placement auto",
    `node run n1 --keyspace demo --data-dir ${nodeData}`,
  ];
  return [
    `cluster "${args.name}" is ready: ${count} in ${(args.tookMs / 1_000).toFixed(1)} s`,
    ...servers.map(
      ({ id, grpc, peer, http, pid }) =>
        `  s${id}  grpc ${grpc}  peer ${peer}  http ${scheme}://${http}  pid ${pid}`,
    ),
    `  data  ${args.folder}`,
    ...servers.slice(0, 1).map(({ http }) => `  console  ${scheme}://${http}/`),
    "Try in another terminal:",
    ...(tls === undefined ? [] : adminExports(tls)),
    ...verbs.map((verb) => `  ${command} ${verb}${endpointsFlag}`),
    "Ctrl-C stops the cluster and keeps its data.",
  ].join("\n");
}

function adminExports(folder: string): readonly string[] {
  const files = { CA: "ca.pem", CERT: "admin.pem", KEY: "admin-key.pem" };
  return Object.entries(files).map(
    ([name, file]) => `  export CADASTRE_TLS_${name}=${shellWord(path.join(folder, file))}`,
  );
}

export function serverCount(count: number): string {
  return count === 1 ? "1 server" : `${count} servers`;
}

/** Whether a verb that is started in the same place finds this very cluster by itself. */
export function isFoundFrom(cwd: string, folder: string): boolean {
  const found = findLocalCluster(cwd);
  return found !== undefined && path.resolve(found.folder) === path.resolve(folder);
}

/** How the user runs this binary: by its name when installed, by npx in the package, else whole. */
export function commandWords(args: { readonly script: string; readonly cwd: string }): string {
  // Under Plug'n'Play the binary is in a zip file, from which only Yarn can start it.
  if ("pnp" in process.versions) return "yarn cadastre";
  const inside = !path.relative(PACKAGE_ROOT, args.cwd).startsWith("..");
  if (inside || existsSync(path.join(args.cwd, "node_modules/.bin/cadastre")))
    return "npx cadastre";
  if (path.basename(args.script) === "cadastre") return "cadastre";
  return `node ${shellWord(path.join(PACKAGE_ROOT, "src/cli/cadastre.cjs"))}`;
}
