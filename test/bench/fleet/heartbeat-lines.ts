/** The streams of a Heartbeat node, each on a new connection to its next server. */

import type { TlsOptions } from "../../../src/common/tls/tls-files.ts";
import { HEARTBEAT } from "../../../src/common/wire/streams/heartbeat.ts";
import type { HeartbeatNodePorts } from "../../kit/heartbeat-node.ts";
import { there } from "../../kit/there.ts";
import { openRawStream } from "../load/raw-stream.ts";

export function dialHeartbeats(
  number: number,
  endpoints: readonly string[],
  tls?: TlsOptions,
): HeartbeatNodePorts["dial"] {
  // Half of a dead server's nodes go to each of the others.
  const stride = 1 + (number % 2);
  return (attempt, events) => {
    const address = there(endpoints[(number + attempt * stride) % endpoints.length]);
    const onMessage = (bytes: Buffer): void => {
      const answer = HEARTBEAT.decodeAnswer(bytes);
      if (!answer.ok) throw new Error(answer.error.message);
      events.onMessage(answer.value);
    };
    const onEnd = (status: number): void => events.onEnd(status, `gRPC status ${status}`);
    const { close, send } = openRawStream(address, HEARTBEAT.path, { onMessage, onEnd }, tls);
    return { send: (beat) => send(HEARTBEAT.encodeRequest(beat)), close };
  };
}
