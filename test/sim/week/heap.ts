// What this process holds, by holder, from a heap snapshot. A snapshot also shows private fields,
// closures, listeners and the reactions of promises, so nothing has to be listed by hand.
import { json } from "node:stream/consumers";
import { getHeapSnapshot } from "node:v8";

/** A collection's bytes grow in leaps, and its references with every entry. */
export interface Size {
  bytes: number;
  references: number;
}

/** By holder, such as `RootMachine.#state.nodes`. */
export type Sizes = Map<string, Size>;

interface Snapshot {
  readonly snapshot: {
    readonly meta: {
      readonly node_fields: readonly string[];
      readonly node_types: readonly [readonly string[]];
      readonly edge_types: readonly [readonly string[]];
    };
  };
  readonly nodes: readonly number[];
  readonly edges: readonly number[];
  readonly strings: readonly string[];
}

interface Holder {
  readonly name: string;
  /** How many plain properties follow the class's field in the name. */
  readonly depth: number;
  readonly isWhole: boolean;
  readonly size: Size;
}

/** What these contain belongs to the field that holds them. */
const CONTAINERS = new RegExp(
  "^(Object|(Weak)?(Map|Set)|\\w*Array|(Array)?Buffer|DataView|Promise|Generator|system.*|" +
    "OrderedMap|HashedMap|LinkedList|Entry|Recent|SpanIndex)$",
);
/** V8's compiled code and its notes on shapes grow while a program warms up. */
const ENGINE_TYPES = new Set(["code", "object shape"]);
const DEPTH_MAX = 2;
const EDGE_FIELDS = 3;

/**
 * Each object goes to the last field of a class on its shortest path from the roots, or to
 * `process` if there is none. Everything below a holder that `isWhole` accepts goes to that holder.
 */
export async function measureHeap(isWhole: (holder: string) => boolean): Promise<Sizes> {
  const { edges, nodes, snapshot, strings } = (await json(getHeapSnapshot())) as Snapshot;
  const { edge_types: edgeTypes, node_fields: fields, node_types: nodeTypes } = snapshot.meta;
  const column = (name: string): ((node: number) => number) => {
    const at = fields.indexOf(name);
    return (node) => nodes[node * fields.length + at] as number;
  };
  const [typeOf, nameOf] = [column("type"), column("name")];
  const [bytesOf, edgeCountOf] = [column("self_size"), column("edge_count")];
  const isEngines = nodeTypes[0].map((type) => ENGINE_TYPES.has(type));
  const firstEdges = [0];
  for (let node = 0; node < nodes.length / fields.length; node++)
    firstEdges.push((firstEdges[node] as number) + edgeCountOf(node) * EDGE_FIELDS);

  const holders = new Map<string, Holder>();
  const holderOf = (name: string, depth: number): Holder => {
    const known = holders.get(name);
    if (known !== undefined) return known;
    const holder = { name, depth, isWhole: isWhole(name), size: { bytes: 0, references: 0 } };
    holders.set(name, holder);
    return holder;
  };
  const held = firstEdges.map((_, node) => (node === 0 ? holderOf("process", 0) : undefined));
  const queue = [0];
  for (const node of queue) {
    const holder = held[node] as Holder;
    holder.size.bytes += bytesOf(node);
    holder.size.references += edgeCountOf(node);
    const name = strings[nameOf(node)] as string;
    const isInstance = nodeTypes[0][typeOf(node)] === "object" && !CONTAINERS.test(name);
    const isNaming = !holder.isWhole && (isInstance || holder.depth < DEPTH_MAX);
    const end = firstEdges[node + 1] as number;
    for (let at = firstEdges[node] as number; at < end; at += EDGE_FIELDS) {
      const kind = edgeTypes[0][edges[at] as number];
      const to = (edges[at + 2] as number) / fields.length;
      if (held[to] !== undefined || kind === "weak" || isEngines[typeOf(to)] === true) continue;
      queue.push(to);
      held[to] = holder;
      if (!isNaming || (kind !== "property" && kind !== "context")) continue;
      const field = strings[edges[at + 1] as number] as string;
      // A module's variables belong to the process, whichever object of Node's loader has it.
      if (name.startsWith("ModuleJob")) held[to] = holderOf("process", 0);
      else
        held[to] = isInstance
          ? holderOf(`${name}.${field}`, 0)
          : holderOf(`${holder.name}.${field}`, holder.depth + 1);
    }
  }
  return new Map([...holders].map(([name, { size }]) => [name, size]));
}
