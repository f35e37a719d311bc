// The Helm chart and deploy/kubernetes against a real kube-apiserver. It admits their pods at the
// restricted level and issues the tokens, and the pods then run as local processes.
import { copyFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { decodeJwt } from "jose";
import { expect, test } from "vitest";
import { ROOT } from "../../kit/processes/builds.ts";
import { outputOf } from "../../kit/processes/child.ts";
import { eventually } from "../../kit/processes/waiting.ts";
import { there } from "../../kit/there.ts";
import { ControlPlane } from "./control-plane.ts";
import {
  CLUSTER,
  OPERATOR_ENV,
  Pod,
  type PodSpec,
  setUpCommands,
  tokenSource,
  untilOwnedBy,
} from "./deployment.ts";
import { Stage } from "./stage.ts";

const DEPLOY = path.join(ROOT, "deploy");
const SERVER = "cadastre-0.cadastre-peers.prod.svc.cluster.local";
const TEST_MS = 480_000;

interface PodObject {
  readonly metadata: { readonly name: string };
  readonly spec: PodSpec;
}

async function restrictedNamespace(): Promise<ControlPlane> {
  const plane = await ControlPlane.start();
  await plane.kubectl("create namespace prod");
  const labels = ["enforce", "warn"].map((mode) => `pod-security.kubernetes.io/${mode}=restricted`);
  await plane.kubectl(`label namespace prod ${labels.join(" ")}`);
  return plane;
}

function apply(plane: ControlPlane, manifest: string): Promise<string> {
  return plane.kubectl(
    `apply --validate=strict --warnings-as-errors -f ${DEPLOY}/kubernetes/${manifest}`,
  );
}

function install(plane: ControlPlane, ...args: string[]): Promise<string> {
  return outputOf(plane.run("helm", "install", "cadastre", `${DEPLOY}/helm/cadastre`, ...args));
}

function podsOf(plane: ControlPlane, label: string, count: number): Promise<PodObject[]> {
  return eventually(`${count} pods with ${label} are admitted`, 90_000, async () => {
    const { items } = await plane.get<{ items: PodObject[] }>(`pods -l ${label}`);
    return items.length === count ? items : undefined;
  });
}

/** Writes a ConfigMap or a Secret into a volume. */
async function mount(
  plane: ControlPlane,
  what: string,
  folder: string,
  edit = (text: string) => text,
) {
  const { data } = await plane.get<{ data: Record<string, string> }>(what);
  for (const [name, value] of Object.entries(data)) {
    const text = what.startsWith("secret") ? atob(value) : value;
    writeFileSync(path.join(folder, name), edit(text));
  }
}

test(
  "the restricted level admits the chart's pods and those with two containers",
  async () => {
    const plane = await restrictedNamespace();
    await install(plane);
    await apply(plane, "sidecar.yaml");
    await podsOf(plane, "app.kubernetes.io/name=cadastre", 3);
    await podsOf(plane, "app=tenants", 3);
    await apply(plane, "state.yaml");
    await podsOf(plane, "app=visits", 3);
    await expect(plane.kubectl("run plain --image=plain")).rejects.toThrow("violates PodSecurity");
  },
  TEST_MS,
);

test(
  "the Deployment's pods come and go with the tokens that Kubernetes gives them",
  async () => {
    const plane = await restrictedNamespace();
    const stage = new Stage([SERVER, "ip-0", "ip-1", "ip-2"], { [CLUSTER]: SERVER });
    const operator = { host: SERVER, mounts: {}, env: { ...OPERATOR_ENV, ...plane.env } };
    const sh = async (lines: readonly string[]): Promise<void> => {
      for (const line of lines) await stage.must(operator, ["sh", "-ec", line]);
    };
    await sh(setUpCommands("cluster-values.yaml"));
    const notes = await install(
      plane,
      "-f",
      `${DEPLOY}/kubernetes/cluster-values.yaml`,
      "--set",
      "initialServers=1",
    );
    await sh(there(notes.match(/^.*(?:cadastre certs|kubectl) .*/gm) ?? undefined));
    const [server] = there((await podsOf(plane, "app.kubernetes.io/name=cadastre", 1))[0]).spec
      .containers;
    const mounts = server.volumeMounts.map((one) => [one.mountPath, `server-${one.name}`] as const);
    const machine = {
      host: SERVER,
      image: "cadastre",
      mounts: Object.fromEntries(mounts),
    } as const;
    await mount(plane, "secret cadastre-tls", stage.volume("server-tls"));
    await mount(plane, "configmap cadastre-auth", stage.volume("server-auth"));
    await mount(plane, "configmap cadastre", stage.volume("server-config"), (text) =>
      stage.translate(machine, text).replace("https://kubernetes.default.svc", plane.url),
    );
    // This control plane publishes no kube-root-ca.crt.
    copyFileSync(plane.ca, `${stage.volume("server-auth")}/ca.crt`);
    writeFileSync(
      `${stage.volume("server-auth")}/token`,
      await plane.kubectl("create token default"),
    );
    void stage.run(machine, [
      "cadastre",
      ...server.args.map((one) => one.replace("$(POD_NAME)", "cadastre-0")),
    ]);
    const [create, ...others] = setUpCommands("deployment.yaml");
    await sh([`${create} --timeout 60s`, ...others]);
    await mount(plane, "secret tenants-tls", stage.volume("tls"));

    await apply(plane, "deployment.yaml");
    // The autoscaler changes the same subresource.
    await plane.kubectl("scale deployment tenants --replicas=3");
    const objects = await podsOf(plane, "app=tenants", 3);
    const { spec } = there(objects[0]);
    const tokenOf = (name: string, audience = tokenSource(spec).audience): Promise<string> => {
      const bound = `--bound-object-kind=Pod --bound-object-name=${name}`;
      return plane.kubectl(
        `create token ${spec.serviceAccountName} --audience=${audience} ${bound}`,
      );
    };
    const [a, b, c] = objects.map(
      ({ metadata: { name } }, at) => new Pod(stage, spec, { host: `ip-${at}`, name }),
    ) as [Pod, Pod, Pod];
    const first = await tokenOf(a.name);
    a.giveToken(first);
    for (const pod of [b, c]) pod.giveToken(await tokenOf(pod.name));
    await Promise.all([a.start(), b.start()]);
    await untilOwnedBy([a, b]);

    const drainWith = async (id: string, token: string): Promise<string> => {
      writeFileSync(`${stage.volume("")}/token`, token);
      const line = `cadastre node drain ${id} --token-file token`;
      return (await stage.run(operator, line.split(" "))).output;
    };
    expect(await drainWith(b.name, first)).toMatch(
      /as itself|not limited to keyspaces|needs the role/,
    );
    expect(await drainWith(a.name, await tokenOf(a.name, "other"))).toContain("claim aud");

    // A token lasts at least ten minutes, so its revocation stands in for its expiry.
    a.giveToken(await tokenOf(a.name));
    writeFileSync(`${stage.volume("server-auth")}/revoked`, `token ${decodeJwt(first).jti}\n`);
    await c.start();
    await untilOwnedBy([a, b, c]);
    expect(await drainWith(a.name, first)).toContain("was revoked");
    expect(await b.terminate()).toMatchObject({ exit: 0 });
    await untilOwnedBy([a, c]);
  },
  TEST_MS,
);
