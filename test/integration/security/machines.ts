// Machines on one network, 10.0.0.0/24, as network namespaces. Nothing outside can reach them, so
// their servers may listen on every address. It needs Linux with user namespaces, and `ip`.
import { mkdirSync, symlinkSync } from "node:fs";
import path from "node:path";
import { ROOT } from "../../kit/processes/builds.ts";
import { outputOf, type Running, start, startProgram } from "../../kit/processes/child.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";

export interface Machine {
  /** The working directory, which has only the installed package. */
  readonly dir: string;
  /** Starts a script with Node. `line` is split at spaces. */
  readonly run: (script: string, line?: string, env?: Record<string, string>) => Running;
}

/** Returns a function that starts the machine with the address 10.0.0.N. */
export async function openNetwork(): Promise<(n: number) => Promise<Machine>> {
  const hub = await holdNamespace(["unshare", "--map-root-user", "--net"]);
  await shell(hub, "ip link add hub type bridge; ip link set hub up");
  return async (n) => {
    const own = await holdNamespace([...inside(hub), "unshare", "--net"]);
    await shell(hub, `ip link add to${n} up master hub type veth peer name eth0 netns ${own}`);
    await shell(own, `ip addr add 10.0.0.${n}/24 dev eth0; ip link set eth0 up; ip link set lo up`);
    const dir = freshFolder();
    mkdirSync(path.join(dir, "node_modules"));
    symlinkSync(ROOT, path.join(dir, "node_modules/cadastre"));
    const run: Machine["run"] = (script, line, env) =>
      start(script, line?.split(" ") ?? [], { by: inside(own), cwd: dir, env });
    return { dir, run };
  };
}

/** The pid of a process that keeps a new namespace alive until the test ends. */
async function holdNamespace(by: readonly string[]): Promise<number> {
  const holder = startProgram("sh", ["-c", "echo held; exec cat"], { by, hasInput: true });
  await holder.says("held");
  return holder.pid;
}

function inside(pid: number): readonly string[] {
  return ["nsenter", `--target=${pid}`, "--user", "--net", "--preserve-credentials"];
}

function shell(pid: number, script: string): Promise<string> {
  const env = { PATH: `${process.env["PATH"]}:/usr/sbin:/sbin` };
  return outputOf(startProgram("sh", ["-ec", script], { by: inside(pid), env }));
}
