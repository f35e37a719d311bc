/** A storage node on `Heartbeat` that has nothing but its token, for a server of any build. */

import { type Bytes, bytesToHex, EMPTY_BYTES, hexToBytes } from "../../../src/common/base/bytes.ts";
import { type BeatAnswer, HEARTBEAT } from "../../../src/common/wire/streams/heartbeat.ts";
import { openRawStream } from "../../bench/load/raw-stream.ts";
import { until, WAIT_MS } from "../../kit/processes/waiting.ts";

/** It joined after the backup was saved. */
export const HEARTBEAT_NODE_ID = "beating";

const NODE = {
  nodeId: HEARTBEAT_NODE_ID,
  addresses: ["127.0.0.1:1"],
  zone: "",
  labels: {},
  capacity: 0,
  allKeyspaces: true,
};
/** A server gives the first token, registers the node, and then opens its session. */
const BEATS_TO_JOIN = 4;

/** Registers the node, and returns its token in hex. */
export async function recordToken(address: string): Promise<string> {
  let token = EMPTY_BYTES;
  for (let count = 0; count < BEATS_TO_JOIN; count++) token = (await beat(address, token)).token;
  return bytesToHex(token);
}

/** Sends beats until the token has changed, and returns the new one. Rejects if one is refused. */
export async function resumeToken(address: string, hex: string): Promise<Bytes> {
  let token = hexToBytes(hex);
  const hasChanged = async (): Promise<boolean> => {
    token = (await beat(address, token)).token;
    return bytesToHex(token) !== hex;
  };
  await until(hasChanged, "the server has continued the token", WAIT_MS);
  return token;
}

/** Sends one beat on a stream of its own, so the server knows only what the token says. */
function beat(address: string, token: Bytes): Promise<BeatAnswer> {
  return new Promise((resolve, reject) => {
    const stream = openRawStream(address, HEARTBEAT.path, {
      onMessage: (bytes) => {
        const answer = HEARTBEAT.decodeAnswer(bytes);
        if (answer.ok) resolve(answer.value);
        else reject(new Error(answer.error.message));
        stream.close();
      },
      onEnd: (status) => reject(new Error(`the stream ended with gRPC status ${status}`)),
    });
    const request = { node: NODE, token, clockMs: 1, done: [], refused: [] };
    stream.send(HEARTBEAT.encodeRequest({ ...request, state: "running" }));
  });
}
