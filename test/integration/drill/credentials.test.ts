// The drill for the settings of credentials, in the order of docs/reference/configuration.md.
import { once } from "node:events";
import { readFileSync, renameSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { exportJWK, generateKeyPair, SignJWT } from "jose";
import { expect, onTestFinished, test } from "vitest";
import { Pki } from "../../common/tls/pki.ts";
import { Drill, LONG } from "./drill.ts";
import { manualYaml } from "./manual.ts";
import { DESK } from "./site.ts";

const { auth } = manualYaml<{ auth: { keySet: string; subjects: unknown } }>("subjects:");
/** The guide's rules make this subject an operator. */
const SUBJECT = "repo:acme/infra:ref:refs/heads/main";
const HEADER = { alg: "ES256", kid: "one" };

test("tokens are turned on, their issuer and audience change, and files move", LONG, async () => {
  const drill = await Drill.start({ tls: "require" });
  const { applications, servers, site } = drill;
  const { privateKey, publicKey } = await generateKeyPair(HEADER.alg);
  const keySet = JSON.stringify({ keys: [{ ...(await exportJWK(publicKey)), ...HEADER }] });
  const writeToken = async (file: string, iss: string, aud: string[]): Promise<string> => {
    const token = new SignJWT({ sub: SUBJECT, iss, aud }).setExpirationTime("1h");
    site.write(DESK, file, await token.setProtectedHeader(HEADER).sign(privateKey));
    return site.translate(DESK, file);
  };

  await drill.change("accept tokens, and move the certificates", async () => {
    await servers.restartEach(({ id, machine, settings }) => {
      const from = site.translate(machine, "/etc/cadastre/tls");
      renameSync(from, site.translate(machine, "/etc/pki"));
      site.write(machine, auth.keySet, keySet);
      site.write(machine, "/etc/cadastre/revoked", "node/store-7\n");
      Object.assign(settings, {
        "tls.ca": "/etc/pki/ca.pem",
        "tls.cert": `/etc/pki/server-${id}.pem`,
        "tls.key": `/etc/pki/server-${id}-key.pem`,
        "auth.keySet": auth.keySet,
        "auth.subjects": auth.subjects,
        "auth.issuer": "old",
        "auth.revoked": "/etc/cadastre/revoked",
      });
    });
    await applications.useToken(await writeToken("/etc/token", "old", ["cadastre"]));
  });
  await drill.change("accept any issuer, and give out tokens for both audiences", async () => {
    await servers.set({ "auth.issuer": undefined });
    await writeToken("/etc/token", "new", ["cadastre", "next"]);
  });
  await drill.change("require the new issuer and audience", () =>
    servers.set({ "auth.issuer": "new", "auth.audience": "next" }),
  );
  await drill.change("fetch the keys from their issuer", async () => {
    const pki = await Pki.create();
    const { cert, key } = await pki.issue("reader/issuer");
    const files = { cert: readFileSync(cert), key: readFileSync(key) };
    const issuer = createServer(files, (_, response) => response.end(keySet));
    onTestFinished(() => void issuer.close(() => pki.remove()));
    await once(issuer.listen(0, "localhost"), "listening");
    await servers.set({
      "auth.keySet": `https://localhost:${(issuer.address() as AddressInfo).port}/jwks`,
      "auth.keySetCa": pki.ca,
      "auth.keySetToken": pki.write(await pki.token()),
    });
  });
  await drill.change("join the three files into one", () =>
    servers.restartEach(({ id, machine, settings }) => {
      const parts = [`server-${id}`, `server-${id}-key`, "ca"].map((name) =>
        readFileSync(site.translate(machine, `/etc/pki/${name}.pem`), "utf8"),
      );
      site.write(machine, "/etc/pki/own.creds", parts.join(""));
      const apart = { "tls.ca": undefined, "tls.cert": undefined, "tls.key": undefined };
      Object.assign(settings, apart, { credentials: "/etc/pki/own.creds" });
    }),
  );

  for (const [iss, aud, said] of [
    ["old", "next", /\biss\b|issuer/],
    ["new", "cadastre", /\baud\b|audience/],
  ] as const) {
    const file = await writeToken("/etc/stale", iss, [aud]);
    expect((await servers.type(`keyspace list --token-file ${file}`)).stderr()).toMatch(said);
  }
});
