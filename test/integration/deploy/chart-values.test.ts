// Values as people write them in a file or a parent chart, rendered by the real Helm.
import { cpSync, writeFileSync } from "node:fs";
import path from "node:path";
import { expect, test } from "vitest";
import { parseAllDocuments } from "yaml";
import { ROOT } from "../../kit/processes/builds.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { tool } from "./stage.ts";

const CHART = path.join(ROOT, "deploy/helm/cadastre");

/** The manifests as JSON, in which a string differs from a number. */
function render(values: string, chart = CHART, ...flags: string[]): string {
  const file = path.join(freshFolder(), "values.yaml");
  writeFileSync(file, values);
  const text = tool("helm", "template", "shop", chart, "--values", file, ...flags);
  return JSON.stringify(parseAllDocuments(text, { version: "1.1" }));
}

test.each(["20261228", "20261228235959", "0", '"1.10"', '"007"', '"1e3"', '"no"'])(
  "%s stays that text wherever Kubernetes wants a string",
  (written) => {
    const values = `
      image: {tag: X, pullSecrets: [{name: X}]}
      tls: {secretName: X}
      storage: {className: X}
      priorityClassName: X
      nodeSelector: {rack: X}
      podAnnotations: {build: X}
      tolerations: [{key: pool, value: X, tolerationSeconds: 0}]
      extraEnv: [{name: BUILD, value: X}]`;
    const rendered = render(values.replaceAll("X", written));
    for (const part of [
      '"image":"cadastre:X"',
      '"imagePullSecrets":[{"name":"X"}]',
      '"secretName":"X"',
      '"storageClassName":"X"',
      '"priorityClassName":"X"',
      '"rack":"X"',
      '"build":"X"',
      '"tolerationSeconds":0,"value":"X"',
      '"name":"BUILD","value":"X"',
    ]) {
      expect(rendered).toContain(part.replace("X", written.replaceAll('"', "")));
    }
  },
);

test.each(["maxClusterVersion: 4", "config: {maxClusterVersion: 4}"])(
  "%s is passed as a variable, since an older release rejects it in the file",
  (values) => {
    const rendered = render(values);
    expect(rendered).toContain('{"name":"CADASTRE_MAX_CLUSTER_VERSION","value":"4"}');
    expect(rendered).not.toContain("maxClusterVersion");
    expect(render("{}")).not.toContain("CADASTRE_MAX_CLUSTER_VERSION");
  },
);

test.each([
  ["storage: {size: 10000000000}", '"storage":"10000000000"'],
  [`storage: {className: '""'}`, '"storageClassName":"",'],
  ["config: {storage: {logTrailingBytes: 16777216}}", "logTrailingBytes: 16777216"],
  ["serverIds: {1: 20261228}", "server-20261228.pem"],
  ["podAnnotations: {scrape: true}", '"scrape":"true"'],
  ["extraEnv: [{name: A, valueFrom: {secretKeyRef: {optional: true}}}]", '"optional":true'],
  ["{image: {tag: null}, nodeSelector: null, podAnnotations: null}", '"image":"cadastre:0.'],
])("%s gives %s", (values, part) => {
  expect(render(values)).toContain(part);
});

test("numbers from --set become text too", () => {
  const rendered = render("", CHART, "--set", "image.tag=20261228,nodeSelector.rack=7");
  expect(rendered).toMatch(/"rack":"7".*"cadastre:20261228"/);
});

test("a bare fraction works as a tag, as in released charts, and nowhere else", () => {
  expect(render("image: {tag: 0.2}")).toContain('"cadastre:0.2"');
  expect(() => render("nodeSelector: {rack: 1.10}")).toThrow(/rack was read as .* in quotes/);
});

test.each(["1234e56", "20261228235959123"])("the bare tag %s is refused", (tag) => {
  expect(() => render(`image: {tag: ${tag}}`)).toThrow(/image\.tag was read as .* in quotes/);
});

test.each([true, false])("a parent chart passes globals, and enabled: %s", (enabled) => {
  const parent = freshFolder();
  cpSync(CHART, path.join(parent, "charts/cadastre"), { recursive: true });
  const dependencies = [{ name: "cadastre", version: "*", condition: "cadastre.enabled" }];
  const chart = { apiVersion: "v2", name: "shop", version: "1.0.0", dependencies };
  writeFileSync(path.join(parent, "Chart.yaml"), JSON.stringify(chart));
  const rendered = render(`{global: {region: north}, cadastre: {enabled: ${enabled}}}`, parent);
  expect(rendered.includes("StatefulSet")).toBe(enabled);
});
