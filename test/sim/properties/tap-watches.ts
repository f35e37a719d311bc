/** Shows a checker the frames of every watch of a client, whoever begins it. */

import type { Client } from "../../../src/library/client/client.ts";
import type { WatchInput } from "../../../src/library/client/requests.ts";
import type { WatchOptions } from "../../../src/library/client/watch/watch.ts";
import type { WatchFrame } from "../../../src/common/wire/api.ts";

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
