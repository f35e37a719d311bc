// docker-compose.yml as Compose renders it, with every service run as a local process, Prometheus
// included. Cadastre's services run in a minimal root.
import { chownSync, readFileSync } from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import { dashboardQueries } from "../../deploy/monitoring.ts";
import { there } from "../../kit/there.ts";
import { ROOT } from "../../kit/processes/builds.ts";
import { until } from "../../kit/processes/waiting.ts";
import { type Machine, Stage, tool } from "./stage.ts";

const WAIT_MS = 90_000;

interface Service {
  readonly image?: string;
  readonly restart: string;
  readonly entrypoint: readonly string[] | null;
  readonly command: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
  readonly volumes: readonly { readonly source: string; readonly target: string }[];
  readonly depends_on?: Readonly<Record<string, { readonly condition: string }>>;
  readonly healthcheck?: { readonly test: readonly string[] };
}

type Services = Readonly<Record<string, Service>>;

function machineOf(services: Services, host: string): Machine {
  const { volumes, environment: env = {}, image } = there(services[host]);
  const mounts = volumes.map(({ source, target }) => [target, path.basename(source)] as const);
  const own = Object.fromEntries(mounts);
  if (image !== undefined)
    return { host: "monitor", mounts: { ...own, "/tmp/prometheus": "tsdb" }, env };
  return { host, image: "cadastre", mounts: { ...own, "/tmp": `tmp-${host}` }, env };
}

function commandOf(service: Service): string[] {
  const program = service.entrypoint ?? [service.image === undefined ? "cadastre" : "prometheus"];
  return [...program, ...service.command].map((word) => word.replaceAll("$$", "$"));
}

/** Starts each service when its `depends_on` allows. */
async function up(stage: Stage, services: Services): Promise<void> {
  const exits = new Map<string, number | null>();
  const isMet = async (name: string, condition: string): Promise<boolean> => {
    if (condition === "service_completed_successfully") return exits.get(name) === 0;
    const check = there(services[name]).healthcheck?.test.slice(1);
    return check === undefined || (await stage.run(machineOf(services, name), check)).exit === 0;
  };
  const starts = Object.entries(services).map(async ([name, service]) => {
    for (const [other, { condition }] of Object.entries(service.depends_on ?? {})) {
      if (other !== "certs") await until(() => exits.has("certs"), "certs has run", WAIT_MS);
      await until(() => isMet(other, condition), `${other} is ${condition}`, WAIT_MS);
    }
    const words = commandOf(service);
    void stage.run(machineOf(services, name), words).then(({ exit }) => exits.set(name, exit));
  });
  await Promise.all(starts);
}

test("the services serve keys, and Prometheus has data for every panel", async () => {
  const rendered = tool("docker-compose", "config", "--format", "json");
  const { services } = JSON.parse(rendered) as { services: Services };
  // The other names are also words of the commands.
  const stage = new Stage(
    Object.keys(services)
      .filter((name) => /-\d$/.test(name))
      .concat("monitor"),
  );
  // A named volume has the owner of the image's folder.
  for (const { volumes } of Object.values(services)) {
    for (const { source } of volumes)
      chownSync(stage.volume(path.basename(source)), 65_532, 65_532);
  }
  const prometheus = machineOf(services, "prometheus");
  for (const file of ["prometheus.yml", "alerts.yml"]) {
    const text = readFileSync(path.join(ROOT, "deploy/prometheus", file), "utf8");
    stage.write(prometheus, `/etc/prometheus/${file}`, text);
  }
  await up(stage, services);

  const shell = machineOf(services, "cadastre-1");
  await stage.must(shell, "cadastre demo put apple red --keyspace demo --timeout 60s");
  // A second `docker compose up` runs the one-shot services again.
  for (const [name, service] of Object.entries(services)) {
    if (service.restart === "no") await stage.must(machineOf(services, name), commandOf(service));
  }
  expect(await stage.must(shell, "cadastre demo get apple --keyspace demo")).toContain("red");
  const route = "cadastre route apple --keyspace demo --endpoints router-1:7700";
  expect(await stage.must(shell, route)).toMatch(/\bn[123]\b/);

  const valuesOf = async (query: string): Promise<string[]> => {
    const url = `http://${stage.addressOf("monitor")}:9090/api/v1/query`;
    const answer = await fetch(url, { method: "POST", body: new URLSearchParams({ query }) });
    const { data } = (await answer.json()) as { data: { result: { value: [number, string] }[] } };
    return data.result.map(({ value }) => value[1]);
  };
  await until(async () => (await valuesOf("sum(up)"))[0] === "4", "all are scraped", WAIT_MS);
  for (const query of dashboardQueries()) {
    const filled = query.replaceAll("$job", "cadastre").replaceAll("$__rate_interval", "1m");
    await until(async () => (await valuesOf(filled)).length > 0, `data for ${filled}`, WAIT_MS);
  }
  const critical = async (): Promise<string[]> => valuesOf('ALERTS{severity="critical"}');
  await until(async () => (await critical()).length === 0, "no alert is pending", WAIT_MS);
}, 240_000);
