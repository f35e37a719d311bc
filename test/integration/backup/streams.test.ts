// Backups through pipes, and targets that a command must not replace, on real processes.
import { spawnSync } from "node:child_process";
import { existsSync, lstatSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import { mapFile } from "../../../src/library/client/grpc/index.ts";
import { BINARY } from "../../kit/processes/builds.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";

const folder = freshFolder();
const at = (name: string): string => path.join(folder, name);

function shell(script: string, endpoints: readonly string[] = []) {
  const cadastre = `cadastre() { "${process.execPath}" "${BINARY}" "$@"; }`;
  return spawnSync("bash", ["-o", "pipefail", "-c", `${cadastre}; ${script}`], {
    cwd: folder,
    encoding: "utf8",
    env: { ...process.env, CADASTRE_ENDPOINTS: endpoints.join(",") },
  });
}

test("a backup goes through pipes, and replaces only a regular file", async () => {
  const real = await RealCluster.start(1);
  const run = (script: string) => shell(script, real.endpoints);
  const piped = run("cadastre backup save - | tee piped | cadastre backup verify -");
  expect([piped.status, piped.stdout]).toEqual([0, expect.stringMatching(/^The input is a sound/)]);
  expect(existsSync(at("-"))).toBe(false);
  const cut = run("head -c 100 piped | cadastre backup verify -");
  expect([cut.status, cut.stderr]).toEqual([1, expect.stringContaining("cut short")]);
  const unread = run("mkfifo gone; exec 3<>gone 4>gone 3<&-; cadastre backup save - >&4");
  expect([unread.status, unread.stderr]).toEqual([1, expect.stringContaining("(EPIPE)")]);

  const servers = [{ id: 1, grpc: "127.0.0.1:1", peer: "127.0.0.1:2", http: "127.0.0.1:3" }];
  const config = { server: { id: 1, dataDir: "restored" }, cluster: { name: "new", servers } };
  writeFileSync(at("s1.yaml"), JSON.stringify(config));
  const restore = "cadastre backup restore - --config s1.yaml < piped";
  expect(run(restore).stderr).toContain("--generation is missing");
  expect(run(`${restore} --generation 3`).stdout).toContain("generation 3");

  writeFileSync(at("kept"), "kept");
  symlinkSync("kept", at("link"));
  symlinkSync("nothing", at("dangling"));
  for (const name of ["link", "dangling", "gone", "restored"]) {
    const refused = run(`cadastre backup save ${name} --yes`);
    expect([refused.status, refused.stderr]).toEqual([1, expect.stringContaining("or - for")]);
    expect(lstatSync(at(name)).isFile()).toBe(false);
  }
  expect(readFileSync(at("kept"), "utf8")).toBe("kept");
}, 120_000);

test("a saved map does not replace a link", async () => {
  symlinkSync("elsewhere", at("map"));
  await expect(mapFile(at("map")).save([Buffer.of(1)])).rejects.toThrow("symbolic link");
  expect(lstatSync(at("map")).isSymbolicLink()).toBe(true);
});

test("a certificate does not replace a link", () => {
  expect(shell("cadastre certs init --dir certs").status).toBe(0);
  rmSync(at("certs/admin.pem"));
  symlinkSync("reader.pem", at("certs/admin.pem"));
  const key = readFileSync(at("certs/admin-key.pem"));
  const refused = shell("cadastre certs issue admin --role admin --dir certs --yes");
  expect([refused.status, refused.stderr]).toEqual([1, expect.stringContaining("symbolic link")]);
  expect(readFileSync(at("certs/admin-key.pem"))).toEqual(key);
}, 60_000);
