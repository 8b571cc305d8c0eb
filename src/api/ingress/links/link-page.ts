/** The page of a link. It has no script, and loads nothing. */
import { hash } from "node:crypto";
import type { IngressResponse } from "#platform/listener/server-exchange";

export interface LinkPage {
  readonly heading: string;
  readonly text: string;
  /** The label of a button that posts to the address of the page. */
  readonly button?: string;
  readonly note?: string;
}

/** Headers for every response of a link, whose URL is a secret. */
export const LINK_PRIVACY_HEADERS = Object.entries({
  "cache-control": "no-store",
  "referrer-policy": "no-referrer",
  "x-content-type-options": "nosniff",
  "x-frame-options": "DENY",
  "x-robots-tag": "noindex",
}).flat();

const STYLE = `
html { color-scheme: light dark; font: 1rem/1.5 system-ui, sans-serif }
body { margin: 0; padding: 18vh 1rem 1rem; background: #f4f4f1; color: #1c1d1f }
main { max-width: 26rem; margin: auto; padding: 2rem; border-radius: .75rem; background: #fff;
  border: 1px solid #8884; overflow-wrap: anywhere }
h1 { margin: 0; font-size: 1.375rem; line-height: 1.3 }
p { margin: .75rem 0 0; white-space: pre-line }
button { width: 100%; margin-top: 1.5rem; padding: .75rem 1rem; border: 0; border-radius: .5rem;
  font: inherit; font-weight: 600; background: #1f56c4; color: #fff; cursor: pointer }
button:hover { background: #19469f }
button:focus-visible { outline: 2px solid #5b8def; outline-offset: 2px }
small { display: block; margin-top: 1.25rem; font-size: .875rem; opacity: .75 }
@media (prefers-color-scheme: dark) {
  body { background: #151618; color: #ececea }
  main { background: #202226 }
}`;

const POLICY =
  `default-src 'none'; style-src 'sha256-${hash("sha256", STYLE, "base64")}'; ` +
  "form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

export function linkPageResponse(
  status: number,
  { heading, text, button, note }: LinkPage,
  more: readonly string[] = [],
): IngressResponse {
  const lines = [
    '<!doctype html><html lang="en"><meta charset="utf-8">',
    '<meta name="viewport" content="width=device-width, initial-scale=1">',
    `<title>${escaped(heading)}</title><style>${STYLE}</style>`,
    `<main><h1 dir="auto">${escaped(heading)}</h1><p dir="auto">${escaped(text)}</p>`,
    button === undefined ? "" : `<form method="post"><button>${escaped(button)}</button></form>`,
    note === undefined ? "" : `<small>${escaped(note)}</small>`,
    "</main></html>",
  ];
  const own = ["content-type", "text/html; charset=utf-8", "content-security-policy", POLICY];
  const headers = [...own, ...LINK_PRIVACY_HEADERS, ...more];
  return { status, headers, body: Buffer.from(lines.join("\n")) };
}

function escaped(text: string): string {
  return text.replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`);
}
