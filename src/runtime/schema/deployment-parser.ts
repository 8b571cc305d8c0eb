interface ParsedDeployment {
  readonly services: readonly { readonly name: string; handlers: unknown }[];
}

interface KnownHandlers {
  readonly json: string;
  readonly handlers: unknown;
}

const NAME = '{"name":"';
/** In JSON, these characters are always the end of a key and the start of its value. */
const HANDLERS = /"handlers":(?=\[)/g;

/**
 * Parses the JSON of stored deployments, one after the other. A start reads all of them, and most
 * services have the handlers of their last version. The parser cuts such a list out of the text,
 * leaves a number in its place, and puts the known list there after the parse.
 */
export class DeploymentParser {
  readonly #lastByService = new Map<string, KnownHandlers>();

  /** Returns the same contents as `JSON.parse`. */
  parse(json: string): unknown {
    const { shortened, lists } = this.#cutKnownLists(json);
    const deployment = JSON.parse(shortened) as ParsedDeployment;
    const cut = deployment.services.filter(({ handlers }) => typeof handlers === "number");
    // A user's JSON schema can contain what looks like a service.
    if (cut.length !== lists.length) return JSON.parse(json);
    for (const service of deployment.services) {
      const { name, handlers } = service;
      if (typeof handlers === "number") service.handlers = lists[handlers];
      else this.#lastByService.set(name, { json: JSON.stringify(handlers), handlers });
    }
    return deployment;
  }

  #cutKnownLists(json: string) {
    const lists: unknown[] = [];
    let [shortened, copied] = ["", 0];
    for (const keys = new RegExp(HANDLERS); keys.test(json);) {
      const start = keys.lastIndex;
      const nameStart = json.lastIndexOf(NAME, start) + NAME.length;
      const known = this.#lastByService.get(json.slice(nameStart, json.indexOf('"', nameStart)));
      if (known === undefined) continue;
      const end = start + known.json.length;
      if (json.slice(start, end) !== known.json) continue;
      shortened += json.slice(copied, start) + lists.length;
      lists.push(known.handlers);
      copied = end;
      keys.lastIndex = end;
    }
    return { shortened: shortened + json.slice(copied), lists };
  }
}
