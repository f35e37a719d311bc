// The package as a user gets it: from a tarball and from a git URL, outside the checkout. Then the
// examples of the library's manual run against it. npm needs its registry or a warm cache.
import { execFile } from "node:child_process";
import { cpSync, existsSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { readClusterFile } from "../../../src/cli/verbs/dev/cluster-file.ts";
import { ROOT } from "../../kit/processes/builds.ts";
import { isAlive } from "../../kit/processes/child.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { RealCluster } from "../../kit/processes/cluster.ts";
import { freeClusterPort, freePorts } from "../../kit/processes/ports.ts";
import { until } from "../../kit/processes/waiting.ts";

const INSTALL_TIMEOUT_MS = 600_000;
const SOURCES = ["package.json", "package-lock.json", ".npmrc", ".gitignore", "tsconfig.json"];
/** As in a user's shell, without what the npm that runs the tests has exported. */
const env = {
  ...Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^(npm_|NODE_EXTRA_CA|NODE_ENV)/.test(name)),
  ),
  // The test runner clears this for speed, but npm may need it to trust its registry.
  NODE_EXTRA_CA_CERTS: process.env["REGISTRY_CA_CERTS"],
  npm_config_prefer_offline: "true",
};

function run(cwd: string, file: string, ...args: string[]) {
  return promisify(execFile)(file, args, { cwd, env });
}

let repository: string;
beforeAll(async () => {
  repository = freshFolder();
  for (const name of [...SOURCES, ".ci", "docs", "proto", "src"]) {
    cpSync(path.join(ROOT, name), path.join(repository, name), { recursive: true });
  }
  const author = ["-c", "user.name=test", "-c", "user.email=test@example.invalid"];
  await run(repository, "git", "init", "--quiet");
  await run(repository, "git", "add", ".");
  await run(repository, "git", ...author, "commit", "--quiet", "--no-gpg-sign", "--message=all");
});

async function pack(): Promise<string> {
  const clone = freshFolder();
  await run(clone, "git", "clone", "--quiet", repository, ".");
  return path.join(clone, (await run(clone, "npm", "pack", "--silent")).stdout.trim());
}

let packed: Promise<string> | undefined;
const tarball = (): Promise<string> => (packed ??= pack());

const SPECS: Record<string, () => Promise<string>> = {
  "npm pack of a clean clone": tarball,
  "a git URL": async () => `git+${pathToFileURL(repository).href}`,
};

test.each(Object.entries(SPECS))(
  "from %s it installs without a warning, and the cluster and the examples run",
  async (_name, specOf) => {
    const [app, spec] = [freshFolder(), await specOf()];
    // The application has reviewed the install scripts, as recent versions of npm ask it to.
    const allowScripts = { "classic-level": false, protobufjs: false, [spec]: true };
    writeFileSync(path.join(app, "package.json"), JSON.stringify({ name: "app", allowScripts }));
    const { stderr } = await run(app, "npm", "install", "--engine-strict", spec);
    expect(stderr).not.toMatch(/warn (?!Unknown \w+ config)/i);

    const proto = "require.resolve('cadastre/proto/cadastre/v1/directory.proto')";
    expect(existsSync((await run(app, process.execPath, "-p", proto)).stdout.trim())).toBe(true);

    const [basePort, [nodePort]] = [await freeClusterPort(), await freePorts(1)];
    const dev = run(app, "npx", "--no", "cadastre", "dev", `--base-port=${basePort}`);
    const clusterFile = () => readClusterFile(path.join(app, ".cadastre"));
    onTestFinished(async () => {
      const pid = clusterFile()?.launcher?.pid;
      if (pid !== undefined && isAlive(pid)) process.kill(pid, "SIGTERM");
      else dev.child.kill("SIGTERM");
      await dev.catch(() => {});
    });
    await Promise.race([dev, until(() => clusterFile() !== undefined, "it is ready", 60_000)]);

    const manual = [
      "build/library",
      "build/replicated-data",
      "build/state",
      "build/timeouts",
      "reference/replication",
      "reference/routing",
    ]
      .map((page) => readFileSync(path.join(app, `node_modules/cadastre/docs/${page}.md`), "utf8"))
      .join("");
    const printed: string[] = [];
    for (const [, code = ""] of manual.matchAll(/^```js\n(.*?)^```/gms)) {
      const ports: Record<string, unknown> = { 7400: basePort, 8001: nodePort };
      const example = code.replace(/\b(7400|8001)\b/g, (port) => String(ports[port]));
      writeFileSync(path.join(app, "example.mjs"), example);
      const { stdout, stderr } = await run(app, process.execPath, "example.mjs");
      printed.push(stdout + stderr);
    }
    expect(printed).toEqual([
      "200 hello apple\n",
      "2\n",
      "apple,lime\n",
      "failed over\n",
      "counted\n",
      "expired\n",
      "10 s\n2 s\n",
      "apple,lime,plum\n",
      "green\n",
      "",
      "Hello, chat-7\n",
    ]);
  },
  INSTALL_TIMEOUT_MS,
);

test(
  "a CommonJS project gets its types, and runs it in Jest without any configuration",
  async () => {
    const app = freshFolder();
    cpSync(path.join(ROOT, "test/fixtures/commonjs"), app, { recursive: true });
    writeFileSync(path.join(app, "package.json"), '{ "name": "app" }');
    // This is the last TypeScript with the resolver node10.
    const tools = ["jest@30.5.2", "typescript@5.9.3", "@types/node@26.6.13"];
    await run(app, "npm", "install", "--ignore-scripts", "--no-audit", await tarball(), ...tools);
    const tsc = "tsc typed.ts --noEmit --strict --esModuleInterop --target es2022 --types node";
    for (const module of ["commonjs --moduleResolution node10", "node16"]) {
      const compiled = await run(app, "npx", ...`${tsc} --module ${module}`.split(" "));
      expect(compiled.stdout).toBe("");
    }
    const [cluster, [port]] = [await RealCluster.start(1), await freePorts(1)];
    const given = [`ENDPOINT=${cluster.endpoints.join()}`, `NODE_PORT=${port}`];
    const { stderr } = await run(app, "env", ...given, "npx", "jest", "--no-colors");
    expect(stderr).toContain("2 passed, 2 total");
    expect(stderr).not.toContain("did not exit");
  },
  INSTALL_TIMEOUT_MS,
);
