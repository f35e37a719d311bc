/**
 * The secret that the servers give to the callers whom they admit (law 58). It is set once, and
 * backups and restores keep it, so that a repeat is known as the library's after a restore too.
 */

import { DURABILITY_VERSION as version } from "../common/versions.ts";
import { struct, text } from "../../../common/base/codec.ts";
import { perState, table } from "../common/snapshot/table.ts";
import type { RootFeature, RootState } from "./state.ts";

declare module "./commands.ts" {
  interface RootFeatures {
    callerSecret: { command: SetCallerSecret; result: never };
  }
}

/** Only the first one has an effect. */
export interface SetCallerSecret {
  readonly kind: "setCallerSecret";
  readonly secret: string;
}

const cell: (state: RootState) => { secret: string | undefined } = perState(() => ({
  secret: undefined,
}));
const fields = struct({ secret: text });

export function callerSecretOf(state: RootState): string | undefined {
  return cell(state).secret;
}

export const CALLER_SECRET: RootFeature<"callerSecret"> = {
  commands: {
    setCallerSecret: {
      tag: 162,
      version,
      fields,
      apply(state, _events, { secret }) {
        if (state.version >= version) cell(state).secret ??= secret;
        return { kind: "done" };
      },
    },
  },
  tables: [
    table<RootState, { kind: "secret"; secret: string }>({
      position: 162,
      records: { secret: { tag: 162, version, after: ["start"], fields } },
      cut(state) {
        const { secret } = cell(state);
        return secret === undefined ? [] : [{ kind: "secret", secret }];
      },
      load: (state) => ({ take: ({ secret }) => void (cell(state).secret = secret) }),
    }),
  ],
};
