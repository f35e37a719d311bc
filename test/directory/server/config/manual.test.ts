// docs/reference/configuration.md and docs/reference/limits.md against the code.
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { loadConfig } from "../../../../src/directory/server/config/load.ts";
import { SETTINGS } from "../../../../src/directory/server/config/settings.ts";
import { DEFAULT_LIMITS } from "../../../../src/directory/server/transport/grpc/admission.ts";
import { DEFAULT_CONNECTION_LIMITS } from "../../../../src/directory/server/transport/grpc/client-connections.ts";

const read = (page: string): string =>
  readFileSync(new URL(`../../../../docs/reference/${page}`, import.meta.url), "utf8");

test("the manual names every setting, and its example loads", () => {
  const page = read("configuration.md");
  expect(SETTINGS.filter(({ path }) => !page.includes(`\`${path}\``))).toEqual([]);
  const file = { name: "example", text: /```yaml\n([^`]*)```/.exec(page)?.[1] ?? "" };
  expect(loadConfig({ file, env: { SERVER_ID: "2", HOME: "/srv" }, flags: {} })).toMatchObject({
    value: { config: { server: { id: 2, dataDir: "/srv/cadastre-data" } } },
  });
});

test("the page of limits gives the defaults that the client port has", () => {
  const page = read("limits.md");
  const defaults = Object.entries({ ...DEFAULT_LIMITS, ...DEFAULT_CONNECTION_LIMITS });
  const settable = defaults.filter(([key]) =>
    SETTINGS.some(({ path }) => path === `limits.${key}`),
  );
  expect(settable).toHaveLength(6);
  for (const [key, value] of settable) {
    const shown = key.includes("Bytes") ? `${value / 2 ** 20} MiB` : value.toLocaleString("en-US");
    expect(page).toContain(`| \`${key}\` | ${shown} |`);
  }
});
