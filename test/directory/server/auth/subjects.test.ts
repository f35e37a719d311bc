// Tokens in the shapes of real issuers, against the rules that docs/operate/secure.md shows.
import { readFileSync } from "node:fs";
import * as jose from "jose";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { decode, encode } from "../../../../src/common/base/codec.ts";
import { loadSecurity } from "../../../../src/directory/server/config/load.ts";
import { WITH_CALLER } from "../../../../src/directory/server/peers/methods.ts";
import { TokenVerifier } from "../../../../src/directory/server/transport/auth/tokens.ts";
import type { Credential } from "../../../../src/common/tls/presented.ts";
import { Revocations } from "../../../../src/common/tls/revocations.ts";
import { there } from "../../../kit/there.ts";
import { podClaims } from "./pod-claims.ts";

function load(subjects: unknown, keySet = "keys"): ReturnType<typeof loadSecurity> {
  const env = { CADASTRE_AUTH_SUBJECTS: JSON.stringify(subjects), CADASTRE_AUTH_KEY_SET: keySet };
  return loadSecurity({ env, flags: { "tls-ca": "a", "tls-cert": "c", "tls-key": "k" } });
}

const page = readFileSync(new URL("../../../../docs/operate/secure.md", import.meta.url), "utf8");
const example = parse(there(/```yaml\nauth:\n([^`]*)/.exec(page)?.[1])) as { subjects: unknown };
const loaded = load(example.subjects);
const { auth } = there(loaded.ok ? loaded.value : undefined);
const { privateKey, publicKey } = await jose.generateKeyPair("RS256");
const HEADER = { alg: "RS256", kid: "one" };
const keys = [{ ...(await jose.exportJWK(publicKey)), ...HEADER, use: "sig" }];
const verifier = new TokenVerifier(JSON.stringify({ keys }), "keys", auth, jose);

async function verify(claims: jose.JWTPayload): Promise<unknown> {
  const token = new jose.SignJWT({ aud: "cadastre", ...claims }).setExpirationTime("1h");
  return verifier.verify(await token.setProtectedHeader(HEADER).sign(privateKey), Date.now());
}

const STORE = podClaims("store", "store-0");
const MAIN = "repo:acme/infra:ref:refs/heads/main";

test.each<[jose.JWTPayload, string, string?, string[]?]>([
  [STORE, "node", "store-0", ["orders"]],
  [{ ...STORE, cadastre_keyspaces: ["users", "orders"] }, "node", "store-0", ["orders"]],
  [podClaims("web", "web-7d9f-x2"), "reader"],
  [{ sub: "spiffe://example.org/cache/7" }, "node", "cache-7"],
  [{ sub: MAIN }, "operator"],
  [{ sub: MAIN, cadastre_role: [], cadastre_keyspaces: ["kv"] }, "operator", MAIN, ["kv"]],
  [{ sub: MAIN, cadastre_role: "reader" }, "reader"],
  [{ sub: "repo:acme/app:environment:Zürich 2", cadastre_role: ["reader"] }, "reader"],
  [{ sub: "auth0|5f7c", cadastre_role: ["billing", "reader", "operator"] }, "operator"],
])("token %# has its identity", async (claims, role, name = claims.sub, keyspaces?) => {
  expect(await verify(claims)).toMatchObject({ identity: { role, name, keyspaces } });
});

test.each<[jose.JWTPayload, string]>([
  [{ sub: `${MAIN}-2` }, "must match sub"],
  [{ sub: "system:serviceaccount:shop:" }, "must match sub"],
  [{ sub: "system:serviceaccount:shopping:web" }, "must match sub"],
  [{ sub: "spiffe://example.org/cache/a/b" }, "no valid node id"],
  [{ ...STORE, "kubernetes.io": { namespace: "shop" } }, "no valid node id"],
  [{ ...STORE, cadastre_keyspaces: ["users"] }, "allows none"],
  [{ ...STORE, aud: ["https://kubernetes.default.svc"] }, "claim aud"],
  [{ sub: "a", cadastre_role: ["node", "operator"] }, "both"],
  [{ sub: "a\nb", cadastre_role: "reader" }, "printable"],
  [{ sub: "a".repeat(256), cadastre_role: "reader" }, "255"],
])("token %# is refused", async (claims, words) => {
  expect(await verify(claims)).toHaveProperty("message", expect.stringContaining(words));
});

test.each([
  [{ role: "node" }, "nodeId: is missing; the role node needs"],
  [{ role: "node", nodeId: "{pod}" }, "must be a node id"],
  [{ role: "node", nodeId: "{*}" }, "unless the subject has a *"],
  [{ nodeId: "n" }, "unless the role is node"],
  [{ role: "peer" }, "must be one of"],
  [{ role: "admin", keyspaces: ["kv"] }, "can be limited"],
  [{ keyspace: "kv" }, "did you mean keyspaces?"],
  [{ subject: "*:*" }, "at most one *"],
])("the rule %j is refused", (rule, words) => {
  const result = load([{ subject: "a", role: "reader", ...rule }]);
  expect(result).toHaveProperty("error", [expect.stringContaining(words)]);
});

test("rules without a key set are refused", () => {
  expect(load(example.subjects, "").ok).toBe(false);
});

test.each<[string, jose.JWTPayload]>([
  ["node/store-0", STORE],
  [`subject ${STORE.sub} # stolen`, STORE],
  [`operator/${MAIN}`, { sub: MAIN }],
  ["subject guest#EXT# 2", { sub: "guest#EXT# 2", cadastre_role: "admin" }],
])("the line %s revokes its token and no other", async (line, claims) => {
  const revocations = new Revocations();
  revocations.replace(line, "revoked");
  expect(revocations.includes((await verify(claims)) as Credential)).toBe(true);
  expect(revocations.includes((await verify(podClaims("web", "w"))) as Credential)).toBe(false);
});

test("a relayed call carries a node's subject in the fields that 0.2.0 has", async () => {
  const { identity } = (await verify(STORE)) as Credential;
  const sent = encode(WITH_CALLER, { request: new Uint8Array(), caller: { identity, remote: "" } });
  const released = { role: "node", name: `store-0 (${STORE.sub})`, keyspaces: ["orders"] };
  expect(decode(WITH_CALLER, sent)).toHaveProperty("value.caller.identity", released);
});
