/**
 * The public entry point `cadastre/level`: a store on LevelDB that `join` moves and replicates.
 */

export { acceptLoss } from "./integrity/accept-loss.ts";
export type { ScanOptions, ScanPage } from "./requests.ts";
export {
  type LevelStore,
  type LevelStoreOptions,
  openLevelStore,
  type Value,
  type WriteOptions,
} from "./store.ts";
