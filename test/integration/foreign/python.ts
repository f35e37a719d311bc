// A Python that has grpcio and protobuf, and protoc: the second implementation that our standard
// services are tried with. Without them the tests fail and say what to install.
import { scriptPath } from "../../kit/processes/builds.ts";
import { outputOf, startProgram } from "../../kit/processes/child.ts";

const SCRIPT = scriptPath("foreign/standard_services.py");
/** Debian's packages serve its own Python, which another one may stand before. */
const CANDIDATES = ["python3", "/usr/bin/python3"];
const MISSING =
  "these tests talk to a server from Python: run `.ci/install-tools gate`, which installs" +
  " Debian's python3-grpcio, python3-protobuf, protobuf-compiler and more, then run them again";

/** The interpreter; rejects when there is none that has the modules. */
export async function findPython(modules = "grpc, google.protobuf"): Promise<string> {
  if ((await statusOf("protoc", ["--version"])) !== 0) throw new Error(`no protoc; ${MISSING}`);
  for (const candidate of CANDIDATES) {
    if ((await statusOf(candidate, ["-c", `import ${modules}`])) === 0) return candidate;
  }
  throw new Error(`no python3 with the modules ${modules}; ${MISSING}`);
}

async function statusOf(file: string, args: readonly string[]): Promise<number | null> {
  return (await startProgram(file, args).ended).code;
}

export interface Script {
  /** What it has printed so far, an object per line. */
  readonly lines: () => unknown[];
  /** Resolves when it has ended well; rejects with its errors. */
  readonly done: Promise<unknown[]>;
}

export function startScript(python: string, args: readonly string[]): Script {
  const script = startProgram(python, [SCRIPT, ...args]);
  const lines = () =>
    script
      .stdout()
      .split("\n")
      .slice(0, -1)
      .map((line): unknown => JSON.parse(line));
  const done = outputOf(script).then(lines);
  // Whoever does not wait for it looks at the lines.
  done.catch(() => {});
  return { lines, done };
}
