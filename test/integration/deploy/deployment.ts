// Runs the set-up commands and the pods of deploy/kubernetes/deployment.yaml on a Stage.
import { readFileSync, renameSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect } from "vitest";
import { compareStrings } from "../../../src/common/base/collections/ordered-map.ts";
import { ROOT } from "../../kit/processes/builds.ts";
import { httpsGet } from "../../kit/processes/https.ts";
import { until } from "../../kit/processes/waiting.ts";
import { eventually } from "../../cli/sidecar/support.ts";
import { there } from "../../kit/there.ts";
import type { Finished, Machine, Stage } from "./stage.ts";

export const CLUSTER = "cadastre.prod.svc.cluster.local";
export const SERVICE = "tenants.prod.svc.cluster.local";
export const OPERATOR_ENV = {
  CADASTRE_ENDPOINTS: `${CLUSTER}:7400`,
  CADASTRE_TLS_CA: "certs/ca.pem",
  CADASTRE_TLS_CERT: "certs/admin.pem",
  CADASTRE_TLS_KEY: "certs/admin-key.pem",
};
const APP = "http.createServer((_, out) => out.end()).listen(process.env.PORT, '127.0.0.1')";

type Probes = Record<
  "startupProbe" | "livenessProbe" | "readinessProbe",
  { readonly httpGet: Record<"scheme" | "port" | "path", string> }
>;
interface Container extends Probes {
  readonly command: readonly string[];
  readonly args: readonly string[];
  readonly lifecycle: { readonly preStop: { readonly exec: { readonly command: string[] } } };
  readonly ports: readonly { readonly name: string; readonly containerPort: number }[];
  readonly volumeMounts: readonly { readonly name: string; readonly mountPath: string }[];
}
export interface PodSpec {
  readonly serviceAccountName: string;
  readonly containers: readonly [Container];
  readonly initContainers: readonly [Container];
  readonly volumes: readonly {
    readonly projected?: {
      readonly sources: [{ readonly serviceAccountToken: Record<"audience" | "path", string> }];
    };
  }[];
}

export function manifestText(name: string): string {
  return readFileSync(path.join(ROOT, "deploy/kubernetes", name), "utf8");
}

/** The shell commands in a manifest's first comment. */
export function setUpCommands(name: string): string[] {
  const lines = there(manifestText(name).match(/(?<=^# {3}).*/gm) ?? undefined);
  return lines
    .join("\n")
    .replaceAll(/\\\n */g, "")
    .split("\n");
}

export function tokenSource({ volumes }: PodSpec): Record<"audience" | "path", string> {
  return there(volumes.find((one) => one.projected)?.projected).sources[0].serviceAccountToken;
}

/** A pod as the kubelet would run it, with a small service in place of the manifest's. */
export class Pod {
  readonly name: string;
  readonly #stage: Stage;
  readonly #spec: PodSpec;
  readonly #machine: Machine;
  #ended: Promise<Finished> | undefined;

  /** `host` is one of the stage's. The stage's volume "tls" holds the Secret. */
  constructor(stage: Stage, spec: PodSpec, { host, name }: Record<"host" | "name", string>) {
    const mounts = spec.containers[0].volumeMounts.map(
      (one) => [one.mountPath, one.name === "tls" ? "tls" : `${one.name}-${name}`] as const,
    );
    [this.name, this.#stage, this.#spec] = [name, stage, spec];
    this.#machine = { host, image: "debian", mounts: Object.fromEntries(mounts) };
  }

  /** Replaces the token's file at once, as the kubelet does. */
  giveToken(token: string): void {
    const file = path.join(this.#stage.volume(`token-${this.name}`), tokenSource(this.#spec).path);
    writeFileSync(`${file}.new`, token, { mode: 0o644 });
    renameSync(`${file}.new`, file);
  }

  /** Resolves when all its probes pass. */
  async start(): Promise<void> {
    const [[container], [{ command: copy }]] = [this.#spec.containers, this.#spec.initContainers];
    // A pod's init container runs again after its machine has restarted.
    for (const _ of "12") await this.#stage.must({ ...this.#machine, image: "cadastre" }, copy);
    const words = [...container.command, ...container.args.slice(0, container.args.indexOf("--"))];
    const expanded = words.map((word) =>
      word.replace("$(POD_NAME)", this.name).replace("$(POD_IP)", this.#machine.host),
    );
    this.#ended = this.#stage.run(this.#machine, [...expanded, "--", there(words[0]), "-e", APP]);
    for (const probe of ["startupProbe", "livenessProbe", "readinessProbe"] as const) {
      const { path: route, port } = container[probe].httpGet;
      await eventually(async () => expect((await this.#get(port, route)).status).toBe(200));
    }
  }

  /** The owners of some keys, as this pod's port tells them. Every request must succeed. */
  async owners(): Promise<string[]> {
    const keys = Array.from({ length: 16 }, (_, n) => `/tenants/t${n}`);
    const responses = await Promise.all(keys.map((key) => this.#get("https", key)));
    expect(responses.filter(({ ok }) => !ok)).toEqual([]);
    const owners = new Set(responses.map(({ headers }) => headers.get("cadastre-owner") ?? ""));
    return [...owners].toSorted(compareStrings);
  }

  async terminate(): Promise<Finished> {
    const { command } = this.#spec.containers[0].lifecycle.preStop.exec;
    expect(await this.#stage.run(this.#machine, command)).toMatchObject({ exit: 0 });
    await this.#stage.kill(this.#machine.host, "SIGTERM");
    return there(this.#ended);
  }

  #get(port: string, route: string): Promise<Response> {
    const { containerPort } = there(
      this.#spec.containers[0].ports.find(({ name }) => name === port),
    );
    const url = `https://${this.#stage.addressOf(this.#machine.host)}:${containerPort}${route}`;
    return httpsGet(url, { ca: `${this.#stage.volume("tls")}/ca.crt` }, SERVICE);
  }
}

/** Every request succeeds meanwhile. */
export async function untilOwnedBy(pods: readonly Pod[]): Promise<void> {
  const names = pods.map(({ name }) => name).toSorted(compareStrings);
  for (const pod of pods) {
    await until(async () => String(await pod.owners()) === String(names), 90_000);
  }
}
