// Reads of the JSON API. Each is polled, because a watch would begin by sending every range.
// A read that fails keeps its last answer, so a page survives a restart of its server.
import { useEffect, useState } from "preact/hooks";
import { pageClock } from "./model/clock.tsx";
import type { Answer, ListQuery, Problem, Query } from "./records.tsx";

const POLL_MS = 1_000;
const TIMEOUT_MS = 5_000;
const ROUND_TIMEOUT_MS = 2_000;
const TOKEN_ITEM = "cadastre.token";

/** After a failure, `value` is the last answer that arrived. */
export interface Polled<T> extends Answer<T> {
  /** When the latest attempt began and ended, by `nowMs`. Each attempt has an object of its own. */
  readonly round?: { readonly startMs: number; readonly endMs: number } | undefined;
  /** The wall time at which `value` arrived. */
  readonly arrivedMs?: number | undefined;
}

export const nowMs: () => number = pageClock({
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
});

/** The token stays in this tab, and is forgotten when the tab is closed. */
export function setToken(token: string): void {
  sessionStorage.setItem(TOKEN_ITEM, token);
}

export function queryText(query: ListQuery): string {
  const parameters = new URLSearchParams();
  for (const [name, value] of Object.entries(query)) {
    for (const one of [value ?? []].flat()) parameters.append(name, one);
  }
  return parameters.toString();
}

/**
 * A browser opens six connections to a server. Reads that wait for a silent shard may take only
 * four of them, so that the verdict still arrives and says what is wrong.
 */
const lanes = { freeCount: 4, waiting: [] as (() => void)[] };

async function readInTurn<T>(url: string): Promise<Polled<T>> {
  if (/\/get(Verdict|Status)\?$/.test(url)) return await read(url);
  if (--lanes.freeCount < 0) await new Promise<void>((resolve) => void lanes.waiting.push(resolve));
  const answer = await read<T>(url);
  lanes.freeCount++;
  lanes.waiting.shift()?.();
  return answer;
}

async function read<T>(url: string, timeoutMs = TIMEOUT_MS): Promise<Polled<T>> {
  const token = sessionStorage.getItem(TOKEN_ITEM) ?? "";
  const headers = token === "" ? {} : { authorization: `Bearer ${token}` };
  try {
    const response = await fetch(url, { headers, signal: AbortSignal.timeout(timeoutMs) });
    if (!response.ok) return { problem: ((await response.json()) as { error: Problem }).error };
    const isJson = response.headers.get("content-type")?.includes("json") === true;
    const text = await response.text();
    // The API writes an absent message as null.
    const value: unknown = isJson
      ? JSON.parse(text, (_name, part: unknown) => part ?? undefined)
      : text;
    return { value: value as T };
  } catch (error) {
    const isLate = error instanceof DOMException && error.name === "TimeoutError";
    const message = isLate ? "The cluster gave no answer in time." : "This server does not answer.";
    return { problem: { reason: "UNREACHABLE", message } };
  }
}

export function readOnce<T>(path: string, query: ListQuery): Promise<Answer<T>> {
  return readInTurn(`${path}?${queryText(query)}`);
}

/** `path` is relative to the page, so that the console also works behind a path prefix. */
export function usePolled<T>(path: string, query: Query = {}, everyMs = POLL_MS): Polled<T> {
  const all = usePolledAll<T>(path, [query], everyMs);
  return { ...all, value: all.value?.[0] };
}

/** For a figure that is better left out than shown as old. */
export function freshOf<T>({ problem, value }: Answer<T>): T | undefined {
  return problem === undefined ? value : undefined;
}

/** Several reads that fail one by one. It returns the answers of the latest round, and no older. */
export function useAnswers<T>(path: string, queries: readonly Query[]): readonly T[] {
  const urls = queries.map((query) => `${path}?${queryText(query)}`);
  const [values, setValues] = useState<readonly T[]>([]);
  useEffect(() => {
    let isCurrent = true;
    let timer: number | undefined;
    const poll = async (): Promise<void> => {
      const asked = document.hidden ? [] : urls;
      const answers = await Promise.all(asked.map((url) => read<T>(url, ROUND_TIMEOUT_MS)));
      if (!isCurrent) return;
      setValues(answers.flatMap(({ value }) => (value === undefined ? [] : [value])));
      if (answers.some(({ problem }) => problem?.reason === "DENIED")) return;
      timer = window.setTimeout(() => void poll(), POLL_MS);
    };
    void poll();
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [urls.join(" ")]);
  return values;
}

/** A costly read. It is repeated only after a failure, and when `version` changes. */
export function useRead<T>(path: string, query: Query, version: string): Polled<T> {
  const all = usePolledAll<T>(path, [query], POLL_MS, version);
  return { ...all, value: all.value?.[0] };
}

/** Several reads that count as one: it fails if any of them does. */
export function usePolledAll<T>(
  path: string,
  queries: readonly Query[],
  everyMs = POLL_MS,
  version?: string,
): Polled<T[]> {
  const urls = queries.map((query) => `${path}?${queryText(query)}`);
  const url = urls.join(" ");
  const [state, setState] = useState<Polled<T[]> & { readonly url?: string }>({});
  useEffect(() => {
    let isCurrent = true;
    let timer: number | undefined;
    let last: T[] | undefined;
    let arrivedMs: number | undefined;
    const poll = async (): Promise<void> => {
      if (last === undefined || !document.hidden) {
        const startMs = nowMs();
        const answers = await Promise.all(urls.map(readInTurn<T>));
        const problem = answers.find((answer) => answer.problem !== undefined)?.problem;
        const value = problem === undefined ? answers.map((one) => one.value as T) : undefined;
        if (!isCurrent) return;
        last = problem?.reason === "NOT_FOUND" ? undefined : (value ?? last);
        if (value !== undefined) arrivedMs = Date.now();
        const asOfMs = last === value ? undefined : arrivedMs;
        const round = { startMs, endMs: nowMs() };
        setState({ url, value: last, problem, arrivedMs, asOfMs, round });
        // The server logs every denial, and only another credential can change the answer.
        if (problem?.reason === "DENIED") return;
        const isSettled = problem === undefined || problem.reason === "NOT_FOUND";
        if (version !== undefined && isSettled) return;
      }
      timer = window.setTimeout(() => void poll(), everyMs);
    };
    void poll();
    return () => {
      isCurrent = false;
      clearTimeout(timer);
    };
  }, [url, everyMs, version]);
  return state.url === url ? state : {};
}
