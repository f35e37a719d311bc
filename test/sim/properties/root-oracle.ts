/** The oracle of the root: its invariants hold at every entry, and it tells who was removed. */

import type { ServerId } from "../../../src/common/base/brands.ts";
import type {
  RootAnswer,
  RootEvent,
  RootRequest,
} from "../../../src/directory/machine/root/commands.ts";
import { checkRoot, checkRootDelta, pictureOfRoot } from "../invariants/root.ts";
import { RootMachine } from "../../../src/directory/machine/root/machine.ts";
import { BrokenProperty } from "./must.ts";
import { Oracle } from "./oracle.ts";

export class RootOracle extends Oracle<RootRequest, RootAnswer, RootEvent> {
  readonly root: RootMachine;

  constructor(onRemoved: (server: ServerId) => void) {
    const machine = new RootMachine();
    super({
      machine,
      around: (run) => {
        const before = pictureOfRoot(machine.state);
        run();
        try {
          checkRoot(machine.state);
          checkRootDelta(before, machine.state);
        } catch (error) {
          throw new BrokenProperty(21, error instanceof Error ? error.message : String(error));
        }
      },
      onApplied: (_entry, _request, { events }) => {
        for (const event of events) {
          if (event.kind === "serverChanged" && event.server.isRemoved) {
            onRemoved(event.server.serverId);
          }
        }
      },
    });
    this.root = machine;
  }
}
