/** Prints a call as a curl command or as TypeScript code, for the user to copy. */

import { readJsonText, reformatJson } from "#base/json-text";
import { encodePathSegment, isSafePathSegment } from "#base/url-path";
import type { TargetView } from "#core/api-types/views";

export interface PrintableCall extends TargetView {
  /** Address of the ingress. */
  readonly ingress: string;
  /**
   * The input as text. Undefined if it is binary or too long for a command: then the snippet reads
   * it from `file`.
   */
  readonly input: string | undefined;
  /** The file name that the input gets when it is downloaded from the page. */
  readonly file: string;
}

export function printCurl(call: PrintableCall): string {
  const { ingress, service, key, handler, scope, input, file } = call;
  const prefix = scope === null ? [] : ["restate", "scope", scope, "call"];
  const path = [...prefix, service, ...(key === null ? [] : [key]), handler];
  const address = quote(`${ingress.replace(/\/$/, "")}/${path.map(encodePathSegment).join("/")}`);
  // Without `--path-as-is`, curl normalizes a key such as ".." and calls another path.
  const url = path.every(isSafePathSegment) ? address : `--path-as-is ${address}`;
  if (input === "") return `curl -X POST ${url}`;
  const json = jsonOf(input);
  const isJson = json !== undefined || file.endsWith(".json");
  const type = `-H 'content-type: application/${isJson ? "json" : "octet-stream"}'`;
  const data = json === undefined ? `--data-binary @${file}` : `-d ${quote(json)}`;
  return `curl ${url} ${type} ${data}`;
}

export function printTypeScript(call: PrintableCall): string {
  const { ingress, service, key, handler, scope, input, file } = call;
  const json = input === "" ? "undefined" : jsonOf(input);
  const isFile = json === undefined;
  const members = [
    `service: ${escaped(service)}`,
    ...(key === null ? [] : [`key: ${escaped(key)}`]),
    `handler: ${escaped(handler)}`,
    ...(scope === null ? [] : [`scope: ${escaped(scope)}`]),
    `parameter: ${isFile ? `await readFile("${file}")` : json}`,
    `opts: Opts.from({ input: serde.${isFile ? "binary" : "json"}, output: serde.json })`,
  ];
  return [
    ...(isFile ? ['import { readFile } from "node:fs/promises";'] : []),
    'import { connect, Opts, serde } from "@restatedev/restate-sdk-clients";',
    "",
    `const ingress = connect({ url: ${escaped(ingress)} });`,
    `const result = await ingress.call({\n  ${members.join(",\n  ")},\n});`,
    "",
  ].join("\n");
}

/**
 * Returns the input as JSON on one line, with invisible and control characters escaped. Returns
 * undefined if it is not JSON.
 */
function jsonOf(input: string | undefined): string | undefined {
  if (input === undefined) return undefined;
  try {
    return printable(reformatJson(readJsonText(input).text));
  } catch {
    return undefined;
  }
}

function escaped(value: unknown): string {
  return printable(JSON.stringify(value));
}

function printable(json: string): string {
  return json.replaceAll(/[\p{Cc}\p{Cf}\u2028\u2029]/gu, (character) =>
    // Characters outside the Basic Multilingual Plane have two UTF-16 code units.
    Array.from({ length: character.length }, (_, at) => {
      return `\\u${character.charCodeAt(at).toString(16).padStart(4, "0")}`;
    }).join(""),
  );
}

function quote(text: string): string {
  return `'${text.replaceAll("'", "'\\''")}'`;
}
