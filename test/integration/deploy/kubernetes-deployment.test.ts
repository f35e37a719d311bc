// The pods of deploy/kubernetes/deployment.yaml as local processes, with one certificate and with
// tokens that have the claims of Kubernetes. kube-apiserver.test.ts uses real ones.
import { copyFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { parse, parseAllDocuments } from "yaml";
import { podClaims } from "../../directory/server/auth/pod-claims.ts";
import { there } from "../../kit/there.ts";
import { Pki } from "../../common/tls/pki.ts";
import {
  CLUSTER,
  manifestText,
  OPERATOR_ENV,
  Pod,
  type PodSpec,
  setUpCommands,
  tokenSource,
  untilOwnedBy,
} from "./deployment.ts";
import { Stage } from "./stage.ts";

type Deployment = { spec: { template: { spec: PodSpec } } };

const DEPLOYMENT = there(parseAllDocuments(manifestText("deployment.yaml")).at(-1));
const { spec } = (DEPLOYMENT.toJS() as Deployment).spec.template;
const VALUES = parse(manifestText("cluster-values.yaml")) as { config: { auth: object } };

test("pods with one certificate forward to each other, and one leaves", async () => {
  const [stage, issuer] = [new Stage([CLUSTER, "ip-a", "ip-b"]), await Pki.create()];
  onTestFinished(() => issuer.remove());
  const operator = { host: CLUSTER, mounts: {}, env: OPERATOR_ENV };
  await stage.must(operator, "cadastre certs init --dir certs");
  await stage.must(
    operator,
    `cadastre certs issue server-1 --dir certs --role peer --host ${CLUSTER}`,
  );
  const server = { host: CLUSTER, mounts: { "/etc/cadastre/auth": "auth" } };
  const [grpc, peer, http] = [7400, 7401, 7402].map((port) => `${CLUSTER}:${port}`);
  const config = {
    server: { id: 1, dataDir: "data" },
    cluster: { name: "c", servers: [{ id: 1, grpc, peer, http }] },
    tls: { ca: "certs/ca.pem", cert: "certs/server-1.pem", key: "certs/server-1-key.pem" },
    // kube-apiserver.test.ts has the manifest's URL.
    auth: {
      ...VALUES.config.auth,
      keySet: issuer.keySet,
      keySetCa: undefined,
      keySetToken: undefined,
    },
  };
  stage.write(server, "/etc/cadastre/auth/revoked", "");
  stage.write(server, `${stage.volume("")}/config.yaml`, JSON.stringify(config));
  void stage.run(server, ["cadastre", "serve", "--config", "config.yaml"]);
  const [create, issue, secret] = setUpCommands("deployment.yaml");
  await stage.must(operator, there(issue));
  await stage.must(operator, `${create} --timeout 60s`);
  for (const [, key, file] of there(secret).matchAll(/--from-file=(\S+)=(\S+)/g)) {
    copyFileSync(`${stage.volume("")}/${file}`, `${stage.volume("tls")}/${key}`);
  }

  const pods = ["a", "b"].map(
    (n) => new Pod(stage, spec, { host: `ip-${n}`, name: `tenants-${n}` }),
  );
  for (const pod of pods) {
    const sub = `system:serviceaccount:prod:${spec.serviceAccountName}`;
    const claims = { ...podClaims("", pod.name), sub, aud: tokenSource(spec).audience };
    pod.giveToken(await issuer.token({ ...claims, cadastre_role: undefined }));
  }
  await Promise.all(pods.map((pod) => pod.start()));
  await untilOwnedBy(pods);
  expect(await there(pods[0]).terminate()).toMatchObject({ exit: 0 });
  expect(await there(pods[1]).owners()).toEqual(["tenants-b"]);
}, 300_000);
