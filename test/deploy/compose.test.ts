// docker-compose.yml, read as Compose reads it: three servers that know each other, keep their data
// apart, answer a health check, and do not run as root. Nothing here needs a container engine.
import { existsSync, readFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { z } from "zod";
import { COMMANDS } from "../kit/command-table.ts";
import { loadConfig, type LoadedConfig } from "../../src/directory/server/config/load.ts";
import { SETTINGS } from "../../src/directory/server/config/settings.ts";
import { run } from "../cli/run-cli.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const read = (file: string): string => readFileSync(path.join(root, file), "utf8");

const Server = z.looseObject({
  build: z.object({ context: z.string(), dockerfile: z.string() }),
  command: z.string(),
  hostname: z.string(),
  ports: z.array(z.string()),
  volumes: z.array(z.string()),
  healthcheck: z.object({ test: z.array(z.string()) }),
  environment: z.record(z.string(), z.string()),
});

const Compose = z.object({
  services: z.record(
    z.string(),
    z.looseObject({
      ports: z.array(z.string()).default([]),
      volumes: z.array(z.string()),
      read_only: z.literal(true),
    }),
  ),
  volumes: z.record(z.string(), z.unknown()),
});

const compose = Compose.parse(parse(read("docker-compose.yml"), { merge: true }));
const containers = Object.values(compose.services);
const services = [1, 2, 3].map((id) => Server.parse(compose.services[`cadastre-${id}`]));
const dockerfile = read("deploy/Dockerfile");

function loadedOf(
  { environment, command }: (typeof services)[number],
  shell: Readonly<Record<string, string>> = {},
): LoadedConfig {
  const variables = Object.entries(environment).map(([name, text]) => {
    return [
      name,
      text.replace(/^\$\{(\w+):-\}$/, (_, given: string) => shell[given] ?? ""),
    ] as const;
  });
  const flags = [...command.matchAll(/--(\S+) (\S+)/g)].map(
    ([, name = "", value]) => [name, value] as const,
  );
  const loaded = loadConfig({
    env: Object.fromEntries(variables),
    flags: Object.fromEntries(flags),
  });
  if (!loaded.ok) throw new Error(loaded.error.join("\n"));
  return loaded.value;
}

function configOf(service: (typeof services)[number]): LoadedConfig["config"] {
  return loadedOf(service).config;
}

function distinct(values: readonly unknown[]): number {
  return new Set(values).size;
}

test("there are three servers with ids, host ports and volumes of their own", () => {
  expect(services.map((service) => configOf(service).server.id)).toEqual([1, 2, 3]);
  const hostPorts = services.flatMap(({ ports }) => ports.map((port) => port.split(":").at(-2)));
  expect(hostPorts).toHaveLength(6);
  expect(distinct(hostPorts)).toBe(6);
  const volumes = services.map((service) => service.volumes[0]?.split(":")[0]);
  expect(distinct(volumes)).toBe(3);
  const named = containers.flatMap((one) =>
    one.volumes.flatMap((text) => /^[\w-]+/.exec(text) ?? []),
  );
  expect(new Set(named)).toEqual(new Set(Object.keys(compose.volumes)));
});

test("a storage node has the time to stop that the manual asks for", () => {
  const wanted = /wait at least (\d+) s/.exec(read("docs/build/timeouts.md"))?.[1];
  const nodes = containers.filter(({ command }) => String(command).startsWith("demo node"));
  expect(nodes.map((one) => one["stop_grace_period"])).toEqual(Array(3).fill(`${wanted}s`));
});

test("host ports are open to this machine only", () => {
  for (const port of containers.flatMap(({ ports }) => ports)) {
    expect(port).toMatch(/^127\.0\.0\.1:\d+:\d+$/);
  }
});

test("each configuration names all three servers by their host names, the same everywhere", () => {
  const [first, ...others] = services.map((service) => configOf(service).cluster);
  expect(first?.servers).toEqual(
    services.map((service, index) => ({
      id: index + 1,
      grpc: `${service.hostname}:7400`,
      peer: `${service.hostname}:7401`,
      http: `${service.hostname}:7402`,
    })),
  );
  for (const other of others) expect(other).toEqual(first);
  const endpoints = first?.servers.map(({ grpc }) => grpc).join(",");
  for (const { environment } of services) {
    expect(environment["CADASTRE_ENDPOINTS"]).toBe(endpoints);
  }
});

test("a server needs no file, and uses TLS with its own certificate", () => {
  for (const service of services) {
    const { config, warnings } = loadedOf(service);
    expect(warnings).toEqual([]);
    expect(config.security?.tls.cert).toBe(`/etc/cadastre/tls/server-${config.server.id}.pem`);
  }
});

test("every server takes maxClusterVersion from the shell, and has none without it", () => {
  for (const service of services) {
    expect(configOf(service).maxClusterVersion).toBeUndefined();
    const { config } = loadedOf(service, { CADASTRE_MAX_CLUSTER_VERSION: "4" });
    expect(config.maxClusterVersion).toBe(4);
  }
});

test("no service has configs, which a read-only container refuses, or shares an image tag", () => {
  for (const service of services) {
    expect(service).not.toHaveProperty("configs");
    expect(service).not.toHaveProperty("image");
  }
});

test("the image installs without scripts, since `prepare` needs files that are copied later", () => {
  const installs = dockerfile.match(/npm (?:ci|prune)[^&\n]*/g) ?? [];
  expect(installs).toHaveLength(2);
  for (const install of installs) expect(install).toContain("--ignore-scripts");
});

test("the image's command gives flags that serve has, and holds all that the binary loads", async () => {
  const command = /^CMD (\[.*\])$/m.exec(dockerfile)?.[1] ?? "";
  const words = z.array(z.string()).parse(JSON.parse(command));
  const help = await run(["serve", "--help"], COMMANDS);
  for (const flag of words.filter((word) => word.startsWith("--"))) {
    expect(help.stdout).toContain(`${flag} `);
  }
  for (const { flag } of SETTINGS)
    if (flag !== undefined) expect(help.stdout).toContain(`--${flag} `);
  expect(dockerfile).toContain("COPY --from=build /app/src/cli/*.cjs src/cli/");
  const required = [...read("src/cli/cadastre.cjs").matchAll(/require\("(\.[^"]+)"\)/g)];
  for (const [, file = ""] of required) expect(file).toMatch(/^\.\/[a-z-]+\.cjs$/);
});

test("a server keeps its data on its volume", () => {
  for (const service of services) {
    expect(service.volumes[0]?.split(":")[1]).toBe(configOf(service).server.dataDir);
  }
});

test("the health check asks for readiness on the port that the server listens on", () => {
  for (const service of services) {
    const port = configOf(service).listen.http.split(":")[1];
    expect(service.healthcheck.test.join(" ")).toContain(`https://127.0.0.1:${port}/readyz`);
  }
});

test("the image is built from files that exist, and its process is not root", () => {
  for (const { build } of services) {
    expect(existsSync(path.join(root, build.context, build.dockerfile))).toBe(true);
  }
  const copied = [...dockerfile.matchAll(/^COPY (?!--from)(.+) \S+$/gm)].flatMap((match) =>
    (match[1] ?? "").split(" "),
  );
  expect(copied.length).toBeGreaterThan(4);
  const sent = read(".dockerignore").split("\n");
  for (const file of copied) {
    expect(existsSync(path.join(root, file)), file).toBe(true);
    expect(sent).toContain(`!${file}`);
  }
  expect(
    dockerfile
      .trimEnd()
      .split("\n")
      .findLast((line) => line.startsWith("USER")),
  ).toBe("USER 65532:65532");
});
