// What outlasts a reload. The fragment of the URL holds the view, so that it can be sent to others.
// The browser stores the colours of the nodes, and whether the list of problems is open. If it
// refuses to store those, they last until the page is reloaded.
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { queryText } from "./api.tsx";
import { type Paints, paintsToText, textToPaints, withPaints } from "./model/paints.tsx";
import type { NodeList, Query } from "./records.tsx";

const PAINTS_ITEM = "cadastre.colours";

/** An empty parameter counts as absent. */
export function currentQuery(): Query {
  const parameters = [...new URLSearchParams(location.hash.slice(1))];
  return Object.fromEntries(parameters.filter(([, value]) => value !== ""));
}

/** Renders the caller again when the URL changes. The frame calls it for all the pages. */
export function useQuery(): Query {
  const [, setFragment] = useState(location.hash);
  useEffect(() => {
    const follow = (): void => setFragment(location.hash);
    addEventListener("hashchange", follow);
    follow();
    return () => removeEventListener("hashchange", follow);
  }, []);
  return currentQuery();
}

/** A link to this view with one parameter changed. An empty value removes the parameter. */
export function linkWith(name: string, value: string): string {
  return `#${queryText({ ...currentQuery(), [name]: value || undefined })}`;
}

/** Adds no step to the history, so that Back does not undo a search letter by letter. */
export function setParameter(name: string, value: string): void {
  history.replaceState(null, "", linkWith(name, value));
  dispatchEvent(new Event("hashchange"));
}

export function usePaints(list: NodeList | undefined): Paints {
  const kept = useRef<{ clusterId?: string; paints: Paints }>({ paints: new Map() });
  return useMemo(() => {
    if (list === undefined) return kept.current.paints;
    const { clusterId } = list.header;
    const own: Paints = kept.current.clusterId === clusterId ? kept.current.paints : new Map();
    if (own.size > 0 && list.nodes.every(({ nodeId }) => own.has(nodeId))) return own;
    // Another tab may have seen the new nodes first.
    const known = new Map([...textToPaints(clusterId, recall(PAINTS_ITEM)), ...own]);
    const paints = withPaints(known, list.nodes);
    if (paints !== known) remember(PAINTS_ITEM, paintsToText(clusterId, paints));
    kept.current = { clusterId, paints };
    return paints;
  }, [list]);
}

/** A switch that is off until the visitor turns it on. */
export function useSwitch(item: string): [isOn: boolean, toggle: () => void] {
  const [isOn, setOn] = useState(() => recall(item) === "true");
  const toggle = (): void => {
    remember(item, String(!isOn));
    setOn(!isOn);
  };
  return [isOn, toggle];
}

function recall(item: string): string | undefined {
  try {
    return localStorage.getItem(item) ?? undefined;
  } catch {
    return undefined;
  }
}

function remember(item: string, text: string): void {
  try {
    localStorage.setItem(item, text);
  } catch {
    // The storage is full or forbidden, and the page works without it.
  }
}
