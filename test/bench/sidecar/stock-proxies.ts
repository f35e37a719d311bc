// The real HAProxy and nginx with the files of deploy/, in which only the ports are replaced. The
// benchmark and the integration tests share them.
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { ROOT } from "../../kit/processes/builds.ts";
import { type Running, startProgram, versionLine } from "../../kit/processes/child.ts";
import { type Cleanups, temporaryFolder } from "../../kit/processes/cleanups.ts";
import { freeBasePort } from "../../kit/processes/ports.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";

const RECIPES = { haproxy: "deploy/haproxy/haproxy.cfg", nginx: "deploy/nginx/cadastre.conf" };
const BUFFERS = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
const NGINX_MAIN = `daemon off; master_process off; pid nginx.pid; error_log stderr; events {}
  http {
    ${BUFFERS.map((name) => `${name}_temp_path ${name};`).join(" ")}
    access_log off; keepalive_requests 1000000; include recipe;
  }`;

export type StockProxy = keyof typeof RECIPES;
/** The `--listen` and `--http` ports of the sidecars a, b and c. */
export type SidecarPorts = Readonly<Record<"listen" | "http", readonly number[]>>;

export async function startStockProxy(
  name: StockProxy,
  { http, listen }: SidecarPorts,
  cleanups: Cleanups,
  edit: (recipe: string) => string = (recipe) => recipe,
): Promise<Running & { readonly port: number }> {
  // An ordinary user's PATH lacks /usr/sbin.
  const program = [name, `/usr/sbin/${name}`].find((one) => versionLine(one, ["-v"]) !== undefined);
  if (program === undefined) throw new Error(`no ${name}: run .ci/install-tools verify`);
  const [port, cwd] = [await freeBasePort([0]), temporaryFolder(name, cleanups)];
  const recipe = readFileSync(path.join(ROOT, RECIPES[name]), "utf8").replaceAll(
    /\b([89])00(\d)\b/g,
    (_, kind: string, at: string) => `${[port, ...(kind === "8" ? listen : http)][Number(at)]}`,
  );
  writeFileSync(path.join(cwd, "recipe"), edit(recipe));
  if (name === "nginx") writeFileSync(path.join(cwd, "main"), NGINX_MAIN);
  const args = name === "nginx" ? ["-p", cwd, "-c", "main", "-e", "stderr"] : ["-f", "recipe"];
  const running = startProgram(program, args, { cleanups, cwd, keepsTail: true });
  const answers = async (): Promise<boolean> => {
    if (!running.isRunning()) throw new Error(`${name} ended: ${running.output()}`);
    const response = await fetch(`http://127.0.0.1:${port}/`).catch(() => undefined);
    await response?.arrayBuffer();
    return response?.ok === true;
  };
  await until(answers, `${name} answers`, WAIT_MS);
  return { ...running, port };
}

/** The requests that the sidecars with these `--http` ports have sent on to another. */
export function forwardedCount(ports: readonly number[]): Promise<number> {
  return requestCount(ports, "forwarded");
}

export async function requestCount(ports: readonly number[], route: string): Promise<number> {
  let count = 0;
  for (const port of ports) {
    const text = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
    count += Number(new RegExp(`route="${route}"\\} (\\d+)`).exec(text)?.[1]);
  }
  return count;
}
