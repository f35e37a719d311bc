// What outlasts a reload. The fragment of the URL holds the view, so that it can be sent to others.
// The browser stores the colours of the nodes, and whether the list of problems is open. If it
// refuses to store those, they last until the page is reloaded.
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { queryText } from "./api.tsx";
import { type Paints, paintsToText, textToPaints, withPaints } from "./model/paints.tsx";
import type { NodeList, Query } from "./records.tsx";

const PAINTS_ITEM = "cadastre.colours";
/** The state of a history entry that has been shown. A link makes an entry without one. */
const SHOWN = "shown";
/** The cards above an answer load one by one, so it is kept in view for this long. */
const SETTLE_MS = 3_000;
const INPUTS = ["wheel", "touchstart", "pointerdown", "keydown"];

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
  history.replaceState(history.state, "", linkWith(name, value));
  dispatchEvent(new Event("hashchange"));
}

/**
 * A browser keeps its scroll position when only the fragment changes. So this scrolls to the top
 * after a link, and to the answer if the URL holds a search. Back and Forward are left to the
 * browser, which restores the position. The frame calls it for all the pages.
 */
export function useScrolling(): void {
  useEffect(() => {
    history.replaceState(SHOWN, "");
    let stop = keepAnswerInView();
    const arrive = (): void => {
      stop();
      if (history.state === SHOWN) return;
      history.replaceState(SHOWN, "");
      scrollTo(0, 0);
      stop = keepAnswerInView();
    };
    addEventListener("hashchange", arrive);
    return () => {
      stop();
      removeEventListener("hashchange", arrive);
    };
  }, []);
}

/** Any input of the visitor ends it, and so does the function that it returns. */
function keepAnswerInView(): () => void {
  const ended = new AbortController();
  const stop = (): void => ended.abort();
  let timer: number | undefined;
  const observer = new MutationObserver(() => {
    const answer = document.querySelector(".search:has(output:not(:empty))");
    if (answer === null) return;
    answer.scrollIntoView({ block: "nearest" });
    timer ??= window.setTimeout(stop, SETTLE_MS);
  });
  observer.observe(document.body, { childList: true, characterData: true, subtree: true });
  ended.signal.addEventListener("abort", () => observer.disconnect());
  for (const input of INPUTS)
    addEventListener(input, stop, { passive: true, signal: ended.signal });
  return stop;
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
