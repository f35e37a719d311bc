/**
 * Property 20, of each stream as its server sends it. A client leaves a stream that goes back and
 * resumes elsewhere without a word, and never reads the end of most: what it hands out shows less.
 */

import { FrameAssembler } from "../../../src/library/client/watch/watch-assembler.ts";
import { decodeToken } from "../../../src/directory/fanout/tokens.ts";
import type { WatchFrame, WatchRequest } from "../../../src/common/wire/api.ts";
import { SHARD } from "../../kit/virtual/cluster.ts";
import { BrokenProperty, must } from "../properties/must.ts";
import type { MapHistory } from "../properties/range-versions.ts";
import { WatchChecker } from "./p20-watch.ts";

export function streamJudge(
  oracle: MapHistory,
  request: Pick<WatchRequest, "keyspace" | "span" | "nodeId" | "ownerIncarnation" | "resumeToken">,
): (frame: WatchFrame) => void {
  const token = request.resumeToken && decodeToken(request.resumeToken);
  must(token?.ok !== false, 20, "a token that was given out cannot be read");
  const positions = new Map(token?.value.positions.map(({ group, revision }) => [group, revision]));
  const checker = new WatchChecker(oracle, request, positions.get(SHARD));
  const assembler = new FrameAssembler(positions, token === undefined);
  return (frame) => {
    const assembled = assembler.push(frame);
    if (assembled.kind === "violation") throw new BrokenProperty(20, assembled.what);
    if (assembled.kind === "frame") checker.onFrame(assembled.frame);
  };
}
