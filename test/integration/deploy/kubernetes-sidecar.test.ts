// Runs the set-up commands, arguments and probes of sidecar.yaml and state.yaml in a
// minimal root, against a cluster with TLS. Every port becomes a free one on loopback.

import { readFileSync } from "node:fs";
import path from "node:path";
import { afterEach, expect, test } from "vitest";
import { parseAllDocuments } from "yaml";
import { eventually, Service } from "../../cli/sidecar/support.ts";
import { StateService } from "../sidecar-state/service.ts";
import { there } from "../../kit/there.ts";
import { BINARY, ROOT } from "../../kit/processes/builds.ts";
import { start, startProgram } from "../../kit/processes/child.ts";
import { cleanUp, freshFolder } from "../../kit/processes/cleanups.ts";
import { httpsGet } from "../../kit/processes/https.ts";
import { freeAddress, freeClusterPort } from "../../kit/processes/ports.ts";
import { Images } from "./images.ts";

type Probe = { httpGet: Record<"scheme" | "port" | "path", string> };
interface Container extends Record<"readinessProbe" | "livenessProbe", Probe> {
  args: string[];
  volumeMounts: { name: string; mountPath: string }[];
  ports: { name: string; containerPort: number }[];
}
type StatefulSet = { spec: { template: { spec: { containers: [Container] } } } };

const ADMIN = "--tls-ca certs/ca.pem --tls-cert certs/admin.pem --tls-key certs/admin-key.pem";

afterEach(cleanUp);

/** Starts a cluster, and runs the commands in the manifest's header for two pods. */
async function prepare(file: string) {
  const manifest = readFileSync(path.join(ROOT, "deploy/kubernetes", file), "utf8");
  const { spec } = there(parseAllDocuments(manifest).at(-1)).toJS() as StatefulSet;
  const [cwd, basePort] = [freshFolder(), await freeClusterPort()];
  const must = async (line: string): Promise<void> => {
    const running = start(BINARY, line.split(" "), { cwd });
    expect((await running.ended).code, running.output()).toBe(0);
  };
  await must("certs init --dir certs");
  const dev = `dev --servers 1 --tls certs --base-port ${basePort}`;
  await start(BINARY, dev.split(" "), { cwd }).says("Ctrl-C stops");
  const [create, issue] = there(manifest.match(/(?<=^# +cadastre ).*/gm) ?? undefined);
  await must(`${create} ${ADMIN}`);
  for (const n of "01") await must(there(issue).replace("$n", n).replace(/\S+$/, "127.0.0.1"));
  return {
    cwd,
    basePort,
    images: new Images(freshFolder()),
    container: spec.template.spec.containers[0],
  };
}

test("the pods with state copy their data over TLS, and a new pod finds it in its volume", async () => {
  const cluster = await prepare("state.yaml");
  const [volume, other] = [freshFolder(), freshFolder()];
  const pods = await Promise.all([
    startPod("visits-0", cluster, volume),
    startPod("visits-1", cluster, other),
  ]);
  const visit = async ({ address }: { address: string }) => {
    const tls = { ca: path.join(cluster.cwd, "certs/ca.pem") };
    return (await httpsGet(`https://${address}/visits/ada`, { ...tls, method: "POST" })).text();
  };
  expect([await visit(pods[0]), await visit(pods[1])]).toEqual(["1", "2"]);
  for (const { child } of pods) child.kill("SIGKILL");
  await Promise.all(pods.map(({ ended }) => ended));
  const [again] = await Promise.all([
    startPod("visits-0", cluster, volume),
    startPod("visits-1", cluster, other),
  ]);
  expect(await visit(again)).toBe("3");
});

test("the manifest's pods route over TLS, and a new pod takes over its node id", async () => {
  const cluster = await prepare("sidecar.yaml");
  const first = await startPod("tenants-0", cluster);
  expect(await first.owner()).toBe("tenants-0");
  const second = await startPod("tenants-1", cluster);
  await eventually(async () => expect(await second.owner()).toBe(await first.owner()));
  expect((await fetch(`http://${second.address}/tenants/acme`)).status).toBe(403);
  first.child.kill("SIGTERM");
  expect(await first.ended).toMatchObject({ code: 0 });
  expect(await second.owner()).toBe("tenants-1");
  const replacement = await startPod("tenants-0", cluster);
  expect(await replacement.owner()).toMatch(/^tenants-/);
});

async function startPod(
  name: string,
  { basePort: clusterPort, container, cwd, images }: Awaited<ReturnType<typeof prepare>>,
  volume = freshFolder(),
) {
  const service = container.args.includes("--state") ? StateService : Service;
  const addresses = new Map([
    ["7400", `127.0.0.1:${clusterPort}`],
    ["3000", (await service.start()).address],
  ]);
  for (const port of container.ports) {
    const address = await freeAddress();
    addresses.set(port.name, address).set(String(port.containerPort), address);
  }
  const args = container.args.map((arg) =>
    arg
      .replace(/=.*:(\d+)$/, (_, port: string) => `=${there(addresses.get(port))}`)
      .replace("$(POD_NAME)", name)
      .replace(/(?<=--transfer-port=)\d+/, (port) => there(addresses.get(port)).replace(/.*:/, "")),
  );
  const mounts = container.volumeMounts.map(
    ({ mountPath, name: kind }) => [mountPath, kind === "tls" ? `${cwd}/certs` : volume] as const,
  );
  const words = images.command("cadastre", Object.fromEntries(mounts), ["cadastre", ...args]);
  const running = startProgram(there(words[0]), words.slice(1), { cwd });
  await running.says('"event":"listening"');
  const tls = { ca: path.join(cwd, "certs/ca.pem") };
  for (const { httpGet } of [container.livenessProbe, container.readinessProbe]) {
    const url = `${httpGet.scheme}://${addresses.get(httpGet.port)}${httpGet.path}`;
    await eventually(async () => expect((await httpsGet(url, tls)).status).toBe(200));
  }
  const address = there(addresses.get("https"));
  const owner = async (): Promise<string | null> => {
    const response = await httpsGet(`https://${address}/tenants/acme`, tls);
    expect(response.status).toBe(200);
    return response.headers.get("cadastre-owner");
  };
  return { ...running, address, owner };
}
