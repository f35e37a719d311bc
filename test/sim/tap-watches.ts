/** Shows a checker the frames of every watch of a client, whoever begins it. */

import type { Client } from "../../src/client/client.ts";
import type { WatchInput } from "../../src/client/requests.ts";
import type { WatchOptions } from "../../src/client/watch.ts";
import type { WatchFrame } from "../../src/wire/api.ts";

export function tapWatches(
  client: Client,
  onWatch: (scope: WatchInput) => (frame: WatchFrame) => void,
): void {
  const watch = client.watch.bind(client);
  client.watch = async function* (scope?: WatchInput, options?: WatchOptions) {
    const onFrame = onWatch(scope ?? {});
    for await (const frame of watch(scope, options)) {
      onFrame(frame);
      yield frame;
    }
  };
}
