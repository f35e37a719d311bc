// As much Markdown as the checks of the documentation need: code blocks, links and anchors.

export interface CodeBlock {
  /** What follows the opening fence, such as `js title="hello.mjs"`. */
  readonly info: string;
  readonly body: string;
}

const FENCED = /^ *```(.*)\n([\s\S]*?)^ *```$/gm;

export function codeBlocks(page: string): CodeBlock[] {
  return [...page.matchAll(FENCED)].map(([, info = "", body = ""]) => ({ info, body }));
}

/** The targets of inline links and of link definitions. */
export function linkTargets(page: string): string[] {
  const prose = page.replaceAll(FENCED, "").replaceAll(/`[^`\n]*`/g, "");
  const links = prose.matchAll(/\]\(([^)\s]+)[^)]*\)|^\[[^\]]+\]: +(\S+)/gm);
  return [...links].map(([, inline, defined]) => inline ?? defined ?? "");
}

/** The anchors of the headings, by GitHub's rules. */
export function anchors(page: string): string[] {
  const counts = new Map<string, number>();
  return [...page.replaceAll(FENCED, "").matchAll(/^#+ +(.*)$/gm)].map(([, title = ""]) => {
    const anchor = anchorOf(title);
    const count = counts.get(anchor) ?? 0;
    counts.set(anchor, count + 1);
    return count === 0 ? anchor : `${anchor}-${count}`;
  });
}

export function anchorOf(title: string): string {
  return title
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N} _-]/gu, "")
    .replaceAll(" ", "-");
}
