// Debian's nginx as the load balancer in front of the sidecars, with a configuration of its own.
import { readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { startProgram, versionLine } from "../../kit/processes/child.ts";
import { freshFolder } from "../../kit/processes/cleanups.ts";
import { freeAddress } from "../../kit/processes/ports.ts";

/** An ordinary user's PATH lacks the second. */
const CANDIDATES = ["nginx", "/usr/sbin/nginx"];
const BUFFERS = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];

export const WEBSOCKET_SETTINGS = `
  proxy_http_version 1.1;
  proxy_set_header Upgrade $http_upgrade;
  proxy_set_header Connection $connection_upgrade;`;

export interface Nginx {
  readonly address: string;
  /** The access log's lines with a status of 500 or above, since the last call. */
  readonly takeErrors: () => string[];
}

/** Takes turns among the sidecars, and passes over one that refuses the connection. */
export async function startNginx(sidecars: readonly string[], settings = ""): Promise<Nginx> {
  const program = CANDIDATES.find((one) => versionLine(one, ["-v"]) !== undefined);
  if (program === undefined) throw new Error("no nginx: install Debian's nginx-light");
  const [address, folder] = [await freeAddress(), freshFolder()];
  // Without max_fails=0, nginx avoids a restarted sidecar for 10 s, and may be left with none.
  const config = `
    daemon off;
    master_process off;
    pid nginx.pid;
    error_log stderr notice;
    events {}
    http {
      ${BUFFERS.map((name) => `${name}_temp_path ${name};`).join(" ")}
      log_format short '$status $time_iso8601 $request via $upstream_addr: $upstream_status';
      access_log access.log short;
      map $http_upgrade $connection_upgrade { default upgrade; '' close; }
      upstream sidecars { ${sidecars.map((one) => `server ${one} max_fails=0;`).join(" ")} }
      server {
        listen ${address};
        location / { proxy_pass http://sidecars; ${settings} }
      }
    }`;
  writeFileSync(path.join(folder, "nginx.conf"), config);
  await startProgram(program, ["-p", folder, "-c", "nginx.conf", "-e", "stderr"]).says("nginx/");
  let takenCount = 0;
  const takeErrors = (): string[] => {
    const lines = readFileSync(path.join(folder, "access.log"), "utf8").split("\n");
    const errors = lines.filter((line) => line.startsWith("5")).slice(takenCount);
    takenCount += errors.length;
    return errors;
  };
  return { address, takeErrors };
}
