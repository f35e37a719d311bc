// What a running sidecar or gateway has, before its backend is made: a log, a connection to the
// cluster, and the settings of its ports and its routing.
import type { Cadastre, ShardingOptions } from "../../../index.ts";
import type { FrontOptions } from "../../sidecar/process.ts";
import type { NodeStart } from "../node/node-start.ts";

export interface Parts extends Pick<FrontOptions, "logger" | "signal" | "tls"> {
  readonly cadastre: Cadastre;
  readonly start: NodeStart;
  readonly routing: ShardingOptions;
}
