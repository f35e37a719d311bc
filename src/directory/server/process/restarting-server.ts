/**
 * A server that can stop and start again inside its process. It does so after a recovery, so that
 * it needs no supervisor to come back.
 */

import type { RunningServer } from "./running-server.ts";

export async function restartingServer(
  start: (restart: () => void) => Promise<RunningServer>,
): Promise<RunningServer> {
  let fail: (error: Error) => void = () => {};
  const failed = new Promise<Error>((resolve) => (fail = resolve));
  let restarting: Promise<void> = Promise.resolve();
  let isStopped = false;
  const begin = async (): Promise<RunningServer> => {
    const started = await start(() => {
      restarting = restarting.then(restart).catch(fail);
    });
    void started.failed.then(fail);
    return started;
  };
  const restart = async (): Promise<void> => {
    await server.stop();
    if (!isStopped) server = await begin();
  };
  let server = await begin();
  let stopping: Promise<void> | undefined;
  return {
    get addresses() {
      return server.addresses;
    },
    status: () => server.status(),
    stop: () => {
      isStopped = true;
      return (stopping ??= restarting.then(() => server.stop()));
    },
    failed,
  };
}
