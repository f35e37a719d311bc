// A key set at a URL, on an HTTPS server whose keys change as those of Kubernetes do.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { securityOf } from "../../../../src/directory/server/config/security.ts";
import { Security } from "../../../../src/directory/server/transport/auth/security.ts";
import { Pki } from "../../../common/tls/pki.ts";

const CONNECTION = { cause: "noCredential", message: "" } as const;
const ALICE = { identity: { name: "alice" } };

async function start(status = 200) {
  const [old, next] = [await Pki.create(), await Pki.create()];
  const tls = await old.issue("peer/1");
  const issuer = { keys: old, status, authorizations: [] as unknown[] };
  const files = { cert: readFileSync(tls.cert), key: readFileSync(tls.key) };
  const server = createServer(files, ({ headers }, response) => {
    issuer.authorizations.push(headers.authorization);
    response.writeHead(issuer.status).end(readFileSync(issuer.keys.keySet));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const keySet = `https://127.0.0.1:${(server.address() as AddressInfo).port}/jwks`;
  const auth = {
    keySet,
    keySetCa: old.ca,
    keySetToken: old.write("a.b.c\n"),
    audience: "cadastre",
  };
  const logger = { info() {}, warn() {}, error() {} };
  const security = await Security.open({ tls, auth }, { role: "peer" }, logger as never);
  onTestFinished(() => {
    security.close();
    server.close();
    for (const pki of [old, next]) pki.remove();
  });
  const present = async (pki: Pki) =>
    security.authenticate(CONNECTION, `Bearer ${await pki.token()}`);
  return { old, next, issuer, present, security };
}

test("the first token of a new key is accepted, and those of the retired one no longer", async () => {
  const { issuer, next, old, present } = await start();
  expect(await present(old)).toMatchObject(ALICE);
  issuer.keys = next;
  expect(await present(next)).toMatchObject(ALICE);
  expect(await present(old)).toMatchObject({ cause: "untrusted" });
  expect(new Set(issuer.authorizations)).toEqual(new Set(["Bearer a.b.c"]));
});

test("tokens with unknown keys share one fetch", async () => {
  const { issuer, next, old, present } = await start();
  await present(old);
  const before = issuer.authorizations.length;
  await Promise.all(Array.from({ length: 20 }, () => present(next)));
  expect(issuer.authorizations.length - before).toBe(1);
});

test("while the issuer is away the last keys hold, and an unknown one is to be tried again", async () => {
  const { issuer, next, old, present, security } = await start();
  await present(old);
  issuer.status = 503;
  expect(await present(next)).toMatchObject({ cause: "busy" });
  expect(await present(old)).toMatchObject(ALICE);
  await expect.poll(() => security.metrics().isReloadOk, { timeout: 5_000 }).toBe(false);
});

test("a server starts while the issuer is away", async () => {
  const { issuer, old, present } = await start(503);
  expect(await present(old)).toMatchObject({ cause: "busy" });
  issuer.status = 200;
  expect(await present(old)).toMatchObject(ALICE);
});

test.each([
  [{ keySet: "http://issuer.test/jwks" }, "begins with https://"],
  [{ keySet: "https://me:secret@issuer.test/jwks" }, "must not hold a user or a password"],
  [{ keySet: "jwks.json", keySetCa: "ca.pem" }, "must be a URL"],
])("%j is refused", (auth, problem) => {
  const refused = securityOf({ ca: "a", cert: "b", key: "c" }, auth);
  expect(refused).toEqual({ ok: false, error: [expect.stringContaining(problem)] });
});
