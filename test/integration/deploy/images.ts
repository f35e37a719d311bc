// Containers without a container engine: a command runs as user 65532 in a read-only minimal Debian
// root, which has only what deploy/Dockerfile and the manifest's volumes put there. It needs root.
import { execFileSync } from "node:child_process";
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import path from "node:path";
import { ROOT } from "../../kit/processes/builds.ts";

const CACHES = process.env["XDG_CACHE_HOME"] || path.join(homedir(), ".cache");
const DEBIAN = path.join(CACHES, "cadastre-ci/debian");
const USER = 65_532;
const PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";
/** Arguments: the root, pairs of a folder and its mount point, "--", and the command. */
const ENTER = `
  root=$1; shift
  mount --bind "$root" "$root"
  for system in proc sys dev; do mount --rbind "/$system" "$root/$system"; done
  while [ "$1" != -- ]; do
    point=$root$(chroot "$root" realpath -m "$2")
    mkdir -p "$point"; mount --bind "$1" "$point"; shift 2
  done; shift
  mount -o remount,bind,ro "$root"
  exec chroot --userspec=${USER}:${USER} "$root" "$@"`;

/** "debian" stands for the image of a user's service. */
export type Image = "cadastre" | "debian";

function sh(script: string, cwd: string, ...args: string[]): void {
  execFileSync("sh", ["-ec", script, "sh", ...args], { cwd, stdio: "pipe" });
}

export class Images {
  readonly #dir: string;

  constructor(dir: string) {
    this.#dir = dir;
  }

  /** The command that runs `words` in a container. `mounts` has the folder of each mount point. */
  command(image: Image, mounts: Record<string, string>, words: readonly string[]): string[] {
    const pairs = Object.entries(mounts).toSorted(([a], [b]) => a.length - b.length);
    // As fsGroup does, this gives the user's group what root has put into a volume.
    const share = `find "$@" -user 0 -exec chgrp ${USER} {} + -exec chmod g+rX {} +
      chmod g+w "$@"`;
    if (pairs.length > 0) sh(share, this.#dir, ...Object.values(mounts));
    const bound = pairs.flatMap(([point, folder]) => [folder, point]);
    const enter = ["unshare", "--mount", "sh", "-ec", ENTER, "sh", this.#root(image), ...bound];
    return [
      ...enter,
      "--",
      "env",
      "-C",
      image === "cadastre" ? "/app" : "/",
      `PATH=${PATH}`,
      ...words,
    ];
  }

  #root(image: Image): string {
    const root = path.join(this.#dir, image);
    if (existsSync(root)) return root;
    if (!existsSync(DEBIAN))
      throw new Error("this test needs a root from debootstrap; see docs/internals/testing.md");
    sh('cp -a "$1" "$2"', this.#dir, DEBIAN, root);
    if (image === "cadastre") this.#build(root);
    return root;
  }

  /** Follows the Dockerfile. This machine and its built checkout stand in for the first stage. */
  #build(root: string): void {
    const text = readFileSync(path.join(ROOT, "deploy/Dockerfile"), "utf8").replaceAll("\\\n", "");
    const [, first = "", last = ""] = text.split(/^FROM .*$/m);
    const built = path.join(this.#dir, "built");
    mkdirSync(built);
    const packages = execFileSync("npm", ["ls", "--omit=dev", "--all", "--parseable"], {
      cwd: ROOT,
    });
    const installed = String(packages).trim().split("\n").slice(1);
    const files = ["package.json", "dist", "proto", "src/cli", ...installed];
    const relative = files.map((file) => path.relative(ROOT, path.resolve(ROOT, file)));
    sh('to=$1; shift; cp -a --parents -t "$to" "$@"', ROOT, built, ...relative);
    for (const [, script = ""] of first.matchAll(/^RUN (?!.*(?:apt-get|npm) )(.*)$/gm))
      sh(script.replace("/usr/local/bin/node", process.execPath), built);
    for (const [, from, to = ""] of last.matchAll(/^COPY --from=build \/app\/(\S+) (\S+)$/gm)) {
      const target = path.join(root, path.resolve("/app", to));
      mkdirSync(to.endsWith("/") ? target : path.dirname(target), { recursive: true });
      sh(`cp -a ${from} "$1"`, built, target);
    }
    for (const [, script = ""] of last.matchAll(/^RUN (.*)$/gm))
      sh('chroot "$1" sh -ec "$2"', root, root, script);
  }
}
