// Damaged tokens, identities and credential files are refused with a reason. They never crash the
// reader, never grant more than the undamaged one, and are never quoted.
import * as jose from "jose";
import { X509Certificate } from "node:crypto";
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import * as fc from "fast-check";
import { afterAll, expect, test } from "vitest";
import {
  TOKEN_CHARS_MAX,
  TokenVerifier,
  VERIFYING_MAX,
} from "../../../src/directory/server/transport/auth/tokens.ts";
import { identityInNames, identityToUri, toIdentity } from "../../../src/common/tls/identity.ts";
import { readTextSync, TlsError } from "../../../src/common/tls/read-text.ts";
import { Revocations, serialEntry } from "../../../src/common/tls/revocations.ts";
import { TlsFiles } from "../../../src/common/tls/tls-files.ts";
import { testFolder } from "../../kit/folders.ts";
import { Pki } from "./pki.ts";

const RUNS = { seed: Number(process.env["SEED"] ?? 32), numRuns: 400 };
const [pki, foreign] = [await Pki.create(), await Pki.create()];
const keySet = readFileSync(pki.keySet, "utf8");
const RULES = { audience: "cadastre", issuer: "us" };

afterAll(() => [pki, foreign].forEach((one) => one.remove()));

test("a credential in UTF-16 is read after a byte order mark, and refused without one", () => {
  const text = readFileSync(pki.ca, "utf8");
  const file = path.join(testFolder(), "ca.pem");
  writeFileSync(file, Buffer.from(`\ufeff${text}`, "utf16le").swap16());
  expect(readTextSync(file)).toBe(text);
  writeFileSync(file, text, "utf16le");
  expect(() => readTextSync(file)).toThrow(/byte order mark; save it as UTF-8/);
});

/** The text with a few characters replaced, inserted or removed, or with its end cut off. */
function damaged(text: string): fc.Arbitrary<string> {
  const put = fc.oneof(
    fc.string({ maxLength: 2, unit: "binary" }),
    fc.string({ maxLength: 2 }),
    fc.constantFrom(...'.,&?/="\n'.split("")),
  );
  const edit = fc.tuple(fc.nat(text.length), fc.constantFrom(0, 1, 1, 2, 9, text.length), put);
  return fc
    .array(edit, { minLength: 1, maxLength: 3 })
    .map((edits) =>
      edits.reduce((all, [at, cut, added]) => all.slice(0, at) + added + all.slice(at + cut), text),
    )
    .filter((result) => result !== text);
}

test("a damaged token is refused, unless only unused bits of its signature changed", async () => {
  const token = await pki.token({ iss: "us", cadastre_keyspaces: ["kv"] });
  const signed = token.slice(0, token.lastIndexOf(".") + 1);
  const verifier = new TokenVerifier(keySet, "keys", RULES, jose);
  const whole = await verifier.verify(token, Date.now());
  expect(whole).toMatchObject({ identity: { role: "reader", name: "alice", keyspaces: ["kv"] } });
  const check = fc.property(damaged(token), async (text) => {
    const found = await verifier.verify(text, Date.now());
    if ("cause" in found) expect(found.message).toMatch(/^the token is not valid \([A-Z_]+\); /);
    else expect([text.slice(0, signed.length), found]).toEqual([signed, whole]);
  });
  await fc.assert(check, RUNS);
});

test("a signed token with any JSON in its claims gives exactly that identity, or none", async () => {
  const verifier = new TokenVerifier(keySet, "keys", RULES, jose);
  const or = (...usual: unknown[]) =>
    fc.oneof(fc.constantFrom(...usual), fc.jsonValue({ maxDepth: 2 }));
  const claims = fc.record({
    sub: or("bob"),
    cadastre_role: or("node", "admin"),
    cadastre_keyspaces: or(undefined, ["kv"], [], "kv"),
  });
  const check = fc.property(claims, async (given) => {
    const found = await verifier.verify(await pki.token({ ...given, iss: "us" }), Date.now());
    if ("cause" in found) return;
    const { sub: name, cadastre_role: role, cadastre_keyspaces: keyspaces } = given;
    expect(found.identity).toEqual({ role, name, keyspaces });
    expect(
      keyspaces === undefined ||
        (role === "node" && Array.isArray(keyspaces) && keyspaces.length > 0),
    ).toBe(true);
  });
  await fc.assert(check, RUNS);
});

test.each([
  ["no expiry", { exp: undefined }, "claim exp"],
  ["another audience", { aud: "other" }, "claim aud"],
  ["another issuer", { iss: "them" }, "claim iss"],
  ["a start in the future", { nbf: Date.now() / 1_000 + 3_000 }, "claim nbf"],
  ["no role", { cadastre_role: undefined }, "role must be"],
  ["too many bytes", { padding: "x".repeat(TOKEN_CHARS_MAX) }, "exceeds"],
])("a token with %s is refused", async (_name, claims, words) => {
  const token = await pki.token({ iss: "us", ...claims });
  const found = await new TokenVerifier(keySet, "keys", RULES, jose).verify(token, Date.now());
  expect(found).toHaveProperty("message", expect.stringContaining(words));
});

test.each(["none", "HS256"])("the algorithm %s is refused", async (alg) => {
  const [, claims, signature] = (await pki.token({ iss: "us" })).split(".");
  const header = Buffer.from(JSON.stringify({ alg })).toString("base64url");
  const verifier = new TokenVerifier(keySet, "keys", RULES, jose);
  const found = await verifier.verify(`${header}.${claims}.${signature}`, Date.now());
  expect(found).toHaveProperty("message", expect.stringContaining("ALG_NOT_ALLOWED"));
});

test("during a rotation, tokens of both keys are accepted without key ids", async () => {
  const keys = [pki, foreign].flatMap(
    (one) => (JSON.parse(readFileSync(one.keySet, "utf8")) as { keys: [] }).keys,
  );
  const verifier = new TokenVerifier(JSON.stringify({ keys }), "keys", RULES, jose);
  for (const issuer of [pki, foreign]) {
    expect(await verifier.verify(await issuer.token({ iss: "us" }), Date.now())).toHaveProperty(
      "identity",
    );
  }
});

test("only so many tokens are verified at once", async () => {
  const verifier = new TokenVerifier(keySet, "keys", RULES, jose);
  const all = Array.from({ length: VERIFYING_MAX + 3 }, (_, at) => verifier.verify(`a.b.${at}`, 0));
  expect(
    (await Promise.all(all)).filter((one) => "cause" in one && one.cause === "busy"),
  ).toHaveLength(3);
  expect(await verifier.verify(await pki.token({ iss: "us" }), Date.now())).toHaveProperty(
    "identity",
  );
});

test("a damaged key set is refused when it is loaded, or when it is used", async () => {
  const token = await foreign.token({ iss: "us" });
  const check = fc.property(damaged(keySet), async (text) => {
    const verify = async () =>
      new TokenVerifier(text, "keys", RULES, jose).verify(token, Date.now());
    const found = await verify().catch((error: unknown) => error);
    expect(found instanceof TlsError || "cause" in (found as object)).toBe(true);
    expect(found instanceof Error && !(found instanceof TlsError)).toBe(false);
  });
  await fc.assert(check, RUNS);
  expect(() => new TokenVerifier('{"keys":[{"kty":"oct","k":"AA"}]}', "keys", RULES, jose)).toThrow(
    "shared key",
  );
});

test("an identity that is read from damaged names is exactly what one of the names spells", async () => {
  const names =
    "DNS:a.example, URI:cadastre://node/n1?keyspace=users&keyspace=orders, IP Address:::1";
  const check = fc.property(damaged(names), (text) => {
    const found = identityInNames(text);
    if (!found.ok || found.value === undefined) return;
    expect(text.split(", ")).toContain(`URI:${identityToUri(found.value)}`);
  });
  await fc.assert(check, { ...RUNS, numRuns: 5_000 });
});

test.each([
  "URI:cadastre://reader/r, URI:cadastre://admin/a",
  "URI:cadastre://reader/r?keyspaces=kv",
  "URI:cadastre://reader/r?",
  "URI:cadastre://admin/a?keyspace=kv",
  "URI:cadastre://peer/01",
  'URI:"cadastre://reader/r\\u002c URI:cadastre://admin/a"',
])("the names %s are refused", (names) => {
  expect(identityInNames(names).ok).toBe(false);
});

test("a host name cannot smuggle an identity into a real certificate", async () => {
  const files = await pki.issue("node/n1", { hosts: ["x, URI:cadastre://admin/a"] });
  expect(new TlsFiles(files).current.identity).toMatchObject({ role: "node", name: "n1" });
});

test.each(["ca", "cert", "key"] as const)(
  "a damaged %s file is refused whole, and not quoted",
  async (which) => {
    const paths = { ...(await pki.issue("peer/1")), ca: pki.write(pki.authority.cert) };
    const files = new TlsFiles(paths);
    let refused = 0;
    const check = fc.property(damaged(readFileSync(paths[which], "utf8")), async (text) => {
      const before = files.current;
      pki.write(text, paths[which]);
      await files.reload().catch((error: Error) => {
        refused++;
        expect(error).toBeInstanceOf(TlsError);
        expect(error.message).not.toMatch(/[A-Za-z\d+]{30}/);
        expect(files.current).toBe(before);
      });
    });
    await fc.assert(check, { ...RUNS, numRuns: 150 });
    expect(refused).toBeGreaterThan(75);
  },
);

test("a certificate whose names cannot be read is rejected", async () => {
  const paths = await pki.issue("peer/1");
  const der = Buffer.from(new X509Certificate(readFileSync(paths.cert)).raw);
  // The tag of the name that follows the identity.
  der[der.indexOf("peer/1") + "peer/1".length] = 0xf2;
  pki.write(new X509Certificate(der).toString(), paths.cert);
  const identityOf = () => new TlsFiles(paths).current.identity;
  expect(identityOf).toThrow(TlsError);
});

test("a revocation file with a bad line changes nothing", () => {
  const identity = toIdentity("reader", "r", undefined);
  if (!identity.ok) throw new Error(identity.error);
  const credential = { identity: identity.value, serial: serialEntry("0AFF") };
  const revocations = new Revocations();
  for (const line of ["reader/r # left", "serial=0aff", "serial 0a:ff"]) {
    revocations.replace(`# revoked\r\nnode/n1\r\n${line}\r\n`, "revoked");
    expect(() => revocations.replace("node/n1\nraeder/r\n", "revoked")).toThrow("revoked:2:");
    expect(revocations.includes(credential)).toBe(true);
    revocations.replace("node/r\ntoken AFF\n", "revoked");
    expect(revocations.includes(credential)).toBe(false);
  }
});

test.each(["ann", "ann#EXT#"])("a revocation with a bare # covers the name %s", (name) => {
  const revocations = new Revocations();
  revocations.replace("reader/ann#EXT#\n", "revoked");
  const identity = { role: "reader", name, keyspaces: undefined } as const;
  expect(revocations.includes({ identity, serial: undefined })).toBe(true);
});

test.each([
  "node/a,",
  "node/a,node/b",
  "node/a?keyspace=kv",
  "node/*",
  'admin/"ann"',
  "admin/ann;",
  "admin/ann/",
  "admin//ann",
  "admin/#ann",
  "subject system:serviceaccount:shop:*",
  "subject Z\ufffdrich",
])("the revocation %s is rejected, because it would revoke nobody", (line) => {
  expect(() => new Revocations().replace(line, "revoked")).toThrow("revoked:1:");
});

test.each([
  'subject "repo:a/b"',
  "subject 'repo:a/b' # left",
  "subject repo:a/b# left",
  "node/repo:a/b#left",
  "node/repo:a/b",
])("the revocation %s covers a node with that subject", (line) => {
  const revocations = new Revocations();
  revocations.replace(line, "revoked");
  const identity = { role: "node", name: "n", subject: "repo:a/b", keyspaces: undefined } as const;
  expect(revocations.includes({ identity, serial: undefined })).toBe(true);
});
