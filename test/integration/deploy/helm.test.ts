// The Helm chart as Helm renders it, with each pod run as a local process. Kubernetes itself does
// not run: its objects are only inspected.
import { rmSync } from "node:fs";
import { expect, test } from "vitest";
import { parseAllDocuments } from "yaml";
import { loadConfig } from "../../../src/directory/server/config/load.ts";
import { there } from "../../kit/there.ts";
import { httpsGet } from "../../kit/processes/https.ts";
import { until } from "../../kit/processes/waiting.ts";
import { type Machine, Stage, tool } from "./stage.ts";

const CHART = "deploy/helm/cadastre";
const SERVICE = "cadastre.prod.svc.cluster.local";
const WAIT_MS = 90_000;

interface Probe {
  readonly httpGet: { readonly path: string; readonly port: string; readonly scheme: string };
}

interface Container extends Record<"startupProbe" | "livenessProbe" | "readinessProbe", Probe> {
  readonly args: readonly string[];
  readonly env: readonly { readonly name: string; readonly value?: string }[];
  readonly ports: readonly { readonly name: string; readonly containerPort: number }[];
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
}

interface Manifest {
  readonly kind: string;
  readonly data: Readonly<Record<string, string>>;
  readonly spec: { readonly template: { readonly spec: { readonly containers: Container[] } } };
}

function render(...values: string[]): Manifest[] {
  const sets = values.flatMap((value) => ["--set", value]);
  const text = tool("helm", "template", "cadastre", CHART, "--namespace", "prod", ...sets);
  return parseAllDocuments(text).map((document) => document.toJS() as Manifest);
}

function find(manifests: readonly Manifest[], kind: string): Manifest {
  return there(manifests.find((one) => one.kind === kind));
}

function hostOf(pod: number): string {
  return `cadastre-${pod}.cadastre-peers.prod.svc.cluster.local`;
}

/** Starts a pod as the kubelet would, and returns a function that runs one of its probes. */
function startPod(stage: Stage, manifests: readonly Manifest[], pod: number) {
  const container = there(find(manifests, "StatefulSet").spec.template.spec.containers[0]);
  const mounts = container.volumeMounts.map(
    ({ name, mountPath }) => [mountPath, name === "tls" ? "certs" : `${name}-${pod}`] as const,
  );
  const machine: Machine = {
    host: hostOf(pod),
    image: "cadastre",
    mounts: Object.fromEntries(mounts),
  };
  for (const [file, text] of Object.entries(find(manifests, "ConfigMap").data)) {
    stage.write(machine, `/etc/cadastre/config/${file}`, text);
  }
  const args = container.args.map((word) => word.replace("$(POD_NAME)", `cadastre-${pod}`));
  void stage.run(machine, ["cadastre", ...args]);
  return (probe: "startupProbe" | "livenessProbe" | "readinessProbe"): Promise<void> => {
    const { path, port, scheme } = container[probe].httpGet;
    const { containerPort } = there(container.ports.find(({ name }) => name === port));
    const url = `${scheme.toLowerCase()}://${stage.addressOf(hostOf(pod))}:${containerPort}${path}`;
    const ca = `${stage.volume("certs")}/ca.pem`;
    const passes = (): Promise<boolean> =>
      httpsGet(url, { ca }).then(
        ({ ok }) => ok,
        () => false,
      );
    return until(passes, `${probe} of pod ${pod} passes`, WAIT_MS);
  };
}

test("the chart passes Helm's lint, and has what a quorum needs to form and to stay", () => {
  tool("helm", "lint", "--strict", CHART);
  const manifests = render();
  expect(find(manifests, "StatefulSet").spec).toMatchObject({
    replicas: 3,
    podManagementPolicy: "Parallel",
    serviceName: "cadastre-peers",
  });
  expect(find(manifests, "Service")).toMatchObject({
    metadata: { name: "cadastre-peers" },
    spec: { clusterIP: "None", publishNotReadyAddresses: true },
  });
  expect(find(manifests, "PodDisruptionBudget").spec).toMatchObject({ maxUnavailable: 1 });
});

test.each([
  [["initialServers=1", "tls.enabled=false", "insecure=true"], ["1"]],
  [
    ["initialServers=5", "config.storage.logTrailingBytes=16777216"],
    ["1", "2", "3", "4", "5"],
  ],
  [
    ["replicas=4", "serverIds.0=5", "antiAffinity=preferred"],
    ["5 joins", "2", "3", "4 joins"],
  ],
])("with %j every pod has a valid configuration", (values, expected) => {
  const servers = Object.entries(find(render(...values), "ConfigMap").data).map(([name, text]) => {
    const loaded = loadConfig({ file: { name, text }, env: {}, flags: {} });
    if (!loaded.ok) return loaded.error.join();
    const { server, cluster } = loaded.value.config;
    return `${server.id}${cluster.join ? " joins" : ""}`;
  });
  expect(servers).toEqual(expected);
});

test.each([
  ["initialServers=2", "initialServers"],
  ["serverIds.0=2", "never used"],
  ["replicas=4,serverIds.0=4", "never used"],
  ["tls.enable=false", "enable"],
  ["tls.enabled=false", "--set insecure=true"],
  ["config.tls.mode=prefer", "--set insecure=true"],
  ["extraEnv[0].name=CADASTRE_TLS_MODE,extraEnv[0].value=accept", "--set insecure=true"],
])("the value %s is refused", (value, message) => {
  expect(() => render(value)).toThrow(message);
});

test.each([
  "insecure=true",
  "extraEnv[0].name=CADASTRE_INSECURE,extraEnv[0].value=1",
  "insecure=true,extraEnv[0].name=CADASTRE_INSECURE,extraEnv[0].value=1",
])("without TLS, %s gives the pods the consent once, and the names of their Service", (consent) => {
  const manifests = render("tls.enabled=false", consent, "config.http.allowedHosts={mine.test}");
  const { env } = there(find(manifests, "StatefulSet").spec.template.spec.containers[0]);
  expect(env.filter(({ name }) => name === "CADASTRE_INSECURE")).toMatchObject([{ value: "1" }]);
  const text = there(find(manifests, "ConfigMap").data["cadastre-1.yaml"]);
  // A pod of an older release may restart with this file, and would reject the key.
  expect(text).not.toContain("insecure");
  const names = [
    "mine.test",
    "cadastre-peers",
    "cadastre-peers.prod.svc",
    "cadastre-1.cadastre-peers",
  ];
  expect(loadConfig({ file: { name: "f", text }, env: {}, flags: {} })).toHaveProperty(
    "value.config.http.allowedHosts",
    expect.arrayContaining(names),
  );
  expect(JSON.stringify(render())).not.toMatch(/INSECURE|allowedHosts/);
});

test("pods start with the certificates of the notes, and one that lost its disk is replaced", async () => {
  const stage = new Stage([hostOf(0), hostOf(1), hostOf(2), SERVICE]);
  const operator: Machine = {
    host: SERVICE,
    mounts: {},
    env: {
      CADASTRE_ENDPOINTS: `${hostOf(0)}:7400`,
      CADASTRE_TLS_CA: "certs/ca.pem",
      CADASTRE_TLS_CERT: "certs/admin.pem",
      CADASTRE_TLS_KEY: "certs/admin-key.pem",
    },
  };
  const notes = tool("helm", "install", "cadastre", CHART, "-n", "prod", "--dry-run=client");
  const steps = there(notes.match(/^.*cadastre certs .*/gm) ?? undefined);
  // Helm prints the notes again at every upgrade, so their steps must survive a second run.
  for (const line of [...steps, ...steps]) await stage.must(operator, ["sh", "-ec", line]);
  const before = render();
  const probes = [0, 1, 2].map((pod) => startPod(stage, before, pod));
  for (const name of ["startupProbe", "livenessProbe", "readinessProbe"] as const) {
    for (const probe of probes) await probe(name);
  }
  await stage.must(operator, "cadastre keyspace create kept --timeout 30s");

  await stage.kill(hostOf(1));
  rmSync(stage.volume("data-1"), { recursive: true });
  await stage.must(
    operator,
    `cadastre certs issue server-4 --dir certs --role peer --host ${hostOf(1)}`,
  );
  const after = render("serverIds.1=4");
  expect(find(after, "StatefulSet")).toEqual(find(before, "StatefulSet"));
  const probe = startPod(stage, after, 1);
  await probe("livenessProbe");
  await stage.must(operator, `cadastre cluster replace 2 ${hostOf(1)}:7400 --timeout 60s`);
  await probe("readinessProbe");
  await stage.kill(hostOf(2));
  expect(await stage.must(operator, "cadastre keyspace list --timeout 30s")).toContain("kept");
}, 240_000);
