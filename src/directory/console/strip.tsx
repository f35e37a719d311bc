// A span of a keyspace as a strip of buckets, coloured by owner. A bucket of several ranges zooms
// in, and a bucket of one range opens its page.
import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { printableLine } from "../../common/base/text/printable.ts";
import { usePolled } from "./api.tsx";
import { LoadBars } from "./load.tsx";
import { boundText, shortened, shortSpanText } from "./model/bounds.tsx";
import { COLOURS, compareNames, PATTERNS } from "./model/paints.tsx";
import { NAMED_MAX, ownersText, type Share, sharesOf } from "./model/shares.tsx";
import {
  count,
  Failure,
  isHashed,
  linkTo,
  NodeLink,
  Old,
  paintOf,
  shardsOf,
  spansOf,
  troubleOf,
} from "./parts.tsx";
import type { Answer, Bucket, Cluster, Load } from "./records.tsx";

const WIDE_PX = 700;
const LABELLED_BUCKETS_MAX = 32;
const WIDE_BUCKETS_MAX = 8;
const LEGEND_OWNERS_MAX = COLOURS * PATTERNS;
const ARROWS: Readonly<Record<string, number>> = { ArrowLeft: -1, ArrowRight: 1 };

interface Props {
  readonly cluster: Cluster;
  readonly keyspace: string;
  readonly load: Answer<Load>;
  /** In hex. */
  readonly start?: string | undefined;
  readonly end?: string | undefined;
  /** Other owners are dimmed. */
  readonly nodeId?: string;
}

function describe(bucket: Bucket, hashed: boolean): string {
  const isOne = bucket.rangeCount === "1";
  const what = isOne ? `Range ${bucket.firstRangeId}` : count(bucket.rangeCount, "range");
  return printableLine(`${what} ${shortSpanText(bucket.span, hashed)}: ${ownersText(bucket)}`);
}

function targetOf(keyspace: string, { rangeCount, firstRangeId, span }: Bucket): string {
  if (rangeCount === "1") return linkTo({ page: "range", id: firstRangeId });
  const [start, end] = [span?.startKey?.hex || undefined, span?.endKey?.hex || undefined];
  return linkTo({ page: "map", keyspace, start, end });
}

export function Strip({ cluster, keyspace, load, start, end, nodeId }: Props): VNode {
  const summary = usePolled<{ buckets: Bucket[] }>("v1/directory/summarizeRanges", {
    keyspace,
    "span.startKey.hex": start,
    "span.endKey.hex": end,
    buckets: innerWidth < WIDE_PX ? "12" : "64",
  });
  const [pointed, setPointed] = useState<number | undefined>(undefined);
  const buckets = summary.value?.buckets ?? [];
  const hashed = isHashed(cluster, keyspace);
  const current = buckets[pointed ?? -1];
  const isSampled = buckets.some((bucket) => bucket.sampledCount < Number(bucket.rangeCount));
  const total = buckets.reduce((sum, bucket) => sum + Number(bucket.rangeCount), 0);
  const shares = buckets.flatMap(sharesOf);
  const ownerCount = new Set(shares.map((share) => share.nodeId)).size;
  const isCrowded = ownerCount > LEGEND_OWNERS_MAX && shares.length > buckets.length;
  const hint = isSampled ? "Colours show a sample; zoom in for all." : "Select a block to open it.";
  const caption = summary.value === undefined ? "" : `${count(total, "range")}. ${hint}`;
  return (
    <div>
      <Old asOf={[summary.asOfMs]} />
      <LoadBars load={load} buckets={buckets} />
      <div
        class="strip"
        data-wide={buckets.length <= WIDE_BUCKETS_MAX}
        data-crowded={isCrowded}
        role="group"
        aria-label={`Ranges of ${keyspace}`}
        onKeyDown={moveFocus}
      >
        {buckets.map((bucket, index) => (
          <a
            href={targetOf(keyspace, bucket)}
            aria-label={describe(bucket, hashed)}
            tabIndex={index === (current === undefined ? 0 : pointed) ? 0 : -1}
            onFocus={() => setPointed(index)}
            onPointerEnter={() => setPointed(index)}
          >
            {sharesOf(bucket).map((share) => (
              <span
                class={paintOf(cluster, share.nodeId)}
                data-troubled={troubleOf(cluster, share.nodeId) !== undefined}
                data-refusing={share.refusesWrites === true}
                data-chosen={nodeId === undefined ? undefined : nodeId === share.nodeId}
                style={{ flexGrow: share.rangeCount }}
              >
                {buckets.length <= LABELLED_BUCKETS_MAX && bucket.rangeCount === "1" && (
                  <b>{share.nodeId}</b>
                )}
              </span>
            ))}
          </a>
        ))}
      </div>
      <Shards cluster={cluster} keyspace={keyspace} buckets={buckets} />
      <Axis buckets={buckets} hashed={hashed} />
      <Legend cluster={cluster} shares={shares} nodeId={nodeId} />
      <p class="quiet">{current === undefined ? caption : describe(current, hashed)}</p>
      <Failure of={summary} />
    </div>
  );
}

/** The middle label is centred under the boundary that it names. */
function Axis({ buckets, hashed }: { buckets: readonly Bucket[]; hashed: boolean }): VNode {
  const middle = buckets.length >> 1;
  const shift = middle === 0 ? 0 : 3 * (middle / buckets.length - 0.5);
  const label = (text: string, flexGrow: number): VNode => (
    <code style={{ flexGrow }} title={text}>
      {shortened(text)}
    </code>
  );
  return (
    <div class="axis">
      {label(boundText(buckets[0]?.span?.startKey, "-inf", hashed), 1 + shift)}
      {label(middle === 0 ? "" : boundText(buckets[middle]?.span?.startKey, "", hashed), 1)}
      {label(boundText(buckets.at(-1)?.span?.endKey, "+inf", hashed), 1 - shift)}
    </div>
  );
}

/** With more owners than paints, it names only the page's own node and some with a problem. */
function Legend(props: {
  cluster: Cluster;
  shares: readonly Share[];
  nodeId: string | undefined;
}): VNode {
  const { cluster, nodeId, shares } = props;
  const rankOf = (owner: string | undefined): number =>
    owner === undefined || owner === nodeId ? 0 : troubleOf(cluster, owner) ? 1 : 2;
  const owners = [...new Set(shares.map((share) => share.nodeId))];
  const byName = (a: string | undefined, b: string | undefined): number =>
    compareNames(a ?? "", b ?? "");
  const sorted = owners.toSorted(byName);
  const shown =
    owners.length <= LEGEND_OWNERS_MAX
      ? sorted
      : sorted
          .filter((owner) => rankOf(owner) < 2)
          .toSorted((a, b) => rankOf(a) - rankOf(b))
          .slice(0, NAMED_MAX);
  return (
    <p class="legend">
      {shown.map((owner) => (
        <span>
          <NodeLink cluster={cluster} nodeId={owner} /> {troubleOf(cluster, owner)}
        </span>
      ))}
      {owners.length > shown.length && (
        <span class="quiet">There are too many owners to tell apart by colour.</span>
      )}
      {shares.some((share) => share.refusesWrites) && (
        <span>
          <i class="swatch" data-refusing="true" aria-hidden="true" />
          refuses writes: too few in-sync copies work
        </span>
      )}
    </p>
  );
}

/** A band that says which metadata shard holds which buckets, if the cluster has several. */
function Shards({
  buckets,
  cluster,
  keyspace,
}: Pick<Props, "cluster" | "keyspace"> & { buckets: readonly Bucket[] }): VNode | null {
  if (shardsOf(cluster).length + cluster.unavailableGroups.length < 2) return null;
  const spans = cluster.keyspaces.filter(({ name }) => name === keyspace).flatMap(spansOf);
  // Keys in hex sort like their bytes.
  const homes = buckets.map((bucket) =>
    spans.findLast(({ span }) => (span?.startKey?.hex ?? "") <= (bucket.span?.startKey?.hex ?? "")),
  );
  return (
    <div class="shards">
      {spans.map((one) => {
        const flexGrow = homes.filter((home) => home === one).length;
        const text = `shard ${one.group} ${shortSpanText(one.span, isHashed(cluster, keyspace))}`;
        return (
          flexGrow > 0 && (
            <small style={{ flexGrow }} title={text}>
              {text}
            </small>
          )
        );
      })}
    </div>
  );
}

function moveFocus(event: KeyboardEvent): void {
  const step = ARROWS[event.key];
  if (step === undefined || event.altKey || !(event.target instanceof HTMLElement)) return;
  const next = step < 0 ? event.target.previousElementSibling : event.target.nextElementSibling;
  if (next instanceof HTMLElement) next.focus();
  event.preventDefault();
}
