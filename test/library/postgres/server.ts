// Starts a PostgreSQL server of the test's own, on loopback and in a temporary folder.
import { execFile, execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { chownSync, existsSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import { promisify } from "node:util";
import { freePorts } from "../../kit/processes/ports.ts";
import { until } from "../../kit/processes/waiting.ts";

const DEBIAN = "/usr/lib/postgresql";

export interface PostgresServer {
  readonly port: number;
  /** Names the superuser and the database `postgres`. No role needs a password. */
  readonly url: string;
  /** The same, as the variables that `pg` and `psql` read. */
  readonly env: Readonly<Record<string, string>>;
  stop(): Promise<void>;
}

/** Given a primary, it starts a standby with a copy of that server's data. */
export async function startPostgres(primary?: PostgresServer): Promise<PostgresServer> {
  const [initdb, postgres] = [postgresProgram("initdb"), postgresProgram("postgres")];
  const dir = mkdtempSync(path.join(os.tmpdir(), "cadastre-postgres-"));
  // PostgreSQL does not run as root.
  const user = process.getuid?.() === 0 ? { uid: nobody("-u"), gid: nobody("-g") } : undefined;
  if (user !== undefined) chownSync(dir, user.uid, user.gid);
  const options = { ...user, cwd: dir, env: { LC_ALL: "C" } };
  const init = ["-D", dir, "-U", "postgres", "-A", "trust", "-E", "UTF8", "--no-sync"];
  const run = promisify(execFile);
  if (primary === undefined) await run(initdb, init, options);
  else {
    const copy = ["-D", dir, "-d", primary.url, "-R", "-c", "fast", "--no-sync"];
    await run(postgresProgram("pg_basebackup"), copy, options);
  }
  const [port = 0] = await freePorts(1);
  const args = [
    "-D",
    dir,
    "-h",
    "127.0.0.1",
    "-p",
    `${port}`,
    "-k",
    "",
    "-F",
    "--wal_level=logical",
  ];
  const child = spawn(postgres, args, { ...options, stdio: ["ignore", "ignore", "pipe"] });
  const exited = once(child, "exit");
  const quit = (): void => void child.kill("SIGQUIT");
  process.once("exit", quit);
  const stop = async (): Promise<void> => {
    process.off("exit", quit);
    quit();
    await exited;
    rmSync(dir, { recursive: true, force: true });
  };
  let log = "";
  child.stderr.setEncoding("utf8").on("data", (text: string) => (log = log.slice(-4096) + text));
  try {
    await until(() => log.includes("ready to accept"), "PostgreSQL starts");
  } catch (cause) {
    await stop();
    throw new Error(`PostgreSQL did not start:\n${log}`, { cause });
  }
  const env = {
    PGHOST: "127.0.0.1",
    PGPORT: `${port}`,
    PGUSER: "postgres",
    PGDATABASE: "postgres",
  };
  return { port, url: `postgres://postgres@127.0.0.1:${port}/postgres`, env, stop };
}

export function postgresProgram(name: string): string {
  const versions = existsSync(DEBIAN) ? readdirSync(DEBIAN) : [];
  const folders = [
    ...versions.toSorted((a, b) => Number(b) - Number(a)).map((one) => `${DEBIAN}/${one}/bin`),
    ...(process.env["PATH"] ?? "").split(path.delimiter),
  ];
  const found = folders.map((folder) => path.join(folder, name)).find((file) => existsSync(file));
  if (found === undefined) throw new Error(`${name} is missing: install the package postgresql`);
  return found;
}

function nobody(flag: string): number {
  return Number(execFileSync("id", [flag, "nobody"], { encoding: "utf8" }));
}
