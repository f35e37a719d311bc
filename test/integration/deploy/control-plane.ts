// A real Kubernetes control plane on loopback: etcd, kube-apiserver, and the controllers that turn
// workloads into pods. It has no kubelet, so its pods stay pending.
import { generateKeyPairSync, randomUUID } from "node:crypto";
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import path from "node:path";
import { onTestFailed, onTestFinished } from "vitest";
import { outputOf, type Running, startProgram } from "../../kit/processes/child.ts";
import { Cleanups, temporaryFolder } from "../../kit/processes/cleanups.ts";
import { freePorts } from "../../kit/processes/ports.ts";
import { until } from "../../kit/processes/waiting.ts";
import { Pki } from "../../common/tls/pki.ts";

const PROGRAMS = ["etcd", "kube-apiserver", "kube-controller-manager", "kubectl", "helm"];
const CONTROLLERS = "deployment,replicaset,statefulset,serviceaccount";

/** Create it inside a test. It stops its processes when the test ends. */
export class ControlPlane {
  readonly #cleanups = new Cleanups();
  readonly #dir = temporaryFolder("kubernetes", this.#cleanups);
  readonly kubeconfig = path.join(this.#dir, "kubeconfig");
  readonly env = { KUBECONFIG: this.kubeconfig, KUBECACHEDIR: path.join(this.#dir, "cache") };
  /** Of the API server. */
  url = "";
  ca = "";

  static async start(): Promise<ControlPlane> {
    const missing = PROGRAMS.filter((one) => spawnSync("sh", ["-c", `command -v ${one}`]).status);
    if (missing.length > 0) {
      throw new Error(
        `this test needs ${missing.join(", ")} on PATH; see docs/internals/testing.md`,
      );
    }
    const plane = new ControlPlane();
    onTestFinished(() => plane.#cleanups.run());
    await plane.#start();
    return plane;
  }

  /** Runs kubectl or helm, with the namespace prod as the default. */
  run(program: "kubectl" | "helm", ...args: string[]): Running {
    return startProgram(program, args, { env: this.env, cleanups: this.#cleanups });
  }

  /** The output of a kubectl command that must succeed. */
  kubectl(line: string): Promise<string> {
    return outputOf(this.run("kubectl", ...line.split(" ")));
  }

  async get<T>(what: string): Promise<T> {
    return JSON.parse(await this.kubectl(`get ${what} -o json`)) as T;
  }

  async #start(): Promise<void> {
    const [client, peer, port] = await freePorts(3);
    const [pki, token] = [await Pki.create(), randomUUID()];
    this.#cleanups.add(async () => pki.remove());
    const { ca, cert, key } = await pki.issue("reader/kube-apiserver");
    const { privateKey } = generateKeyPairSync("rsa", { modulusLength: 2_048 });
    const signingKey = pki.write(String(privateKey.export({ type: "pkcs8", format: "pem" })));
    [this.url, this.ca] = [`https://127.0.0.1:${port}`, ca];
    const cluster = { server: this.url, "certificate-authority": ca };
    const config = {
      clusters: [{ name: "test", cluster }],
      users: [{ name: "test", user: { token } }],
      contexts: [{ name: "test", context: { cluster: "test", user: "test", namespace: "prod" } }],
      "current-context": "test",
    };
    writeFileSync(this.kubeconfig, JSON.stringify(config), { mode: 0o600 });
    this.#serve("etcd", {
      "data-dir": path.join(this.#dir, "etcd"),
      "listen-client-urls": `http://127.0.0.1:${client}`,
      "advertise-client-urls": `http://127.0.0.1:${client}`,
      "listen-peer-urls": `http://127.0.0.1:${peer}`,
    });
    this.#serve("kube-apiserver", {
      "etcd-servers": `http://127.0.0.1:${client}`,
      "bind-address": "127.0.0.1",
      "advertise-address": "127.0.0.1",
      "endpoint-reconciler-type": "none",
      "secure-port": String(port),
      "tls-cert-file": cert,
      "tls-private-key-file": key,
      "token-auth-file": pki.write(`${token},admin,admin,system:masters\n`),
      "authorization-mode": "RBAC",
      "service-cluster-ip-range": "10.96.0.0/24",
      "service-account-issuer": "https://kubernetes.default.svc.cluster.local",
      "service-account-key-file": signingKey,
      "service-account-signing-key-file": signingKey,
    });
    const isReady = async (): Promise<boolean> =>
      (await this.run("kubectl", "get", "--raw", "/readyz").ended).code === 0;
    await until(isReady, "kube-apiserver is ready", 180_000);
    this.#serve("kube-controller-manager", {
      kubeconfig: this.kubeconfig,
      controllers: CONTROLLERS,
      "leader-elect": "false",
      "secure-port": "0",
    });
  }

  #serve(program: string, flags: Readonly<Record<string, string>>): void {
    const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    const { output } = startProgram(program, args, { cleanups: this.#cleanups, keepsTail: true });
    onTestFailed(() => void process.stderr.write(`${program}: ${output().slice(-1_000)}\n`));
  }
}
