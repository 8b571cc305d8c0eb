/** Finds the handlers that are MCP tools, and the reasons why a declared tool is not offered. */
import { ServerError } from "#core/errors/index";
import { shortenText } from "#core/model/encoding/shorten-text";
import {
  type DeclaredTool,
  declaredToolOf,
  findToolNameProblem,
  TOOL_METADATA,
  TOOL_ONCE_METADATA,
} from "#core/model/tools";
import { canaryDeploymentsOf, latestRevisionsOf, newestRevisionsOf } from "./latest-services.ts";
import type {
  SchemaDocument,
  StoredDeployment,
  StoredHandler,
  StoredService,
} from "./schema-document.ts";

export interface RegisteredTool extends DeclaredTool {
  readonly service: StoredService;
  readonly handler: StoredHandler;
}

interface ToolCatalogue {
  /** The tools that clients may call, by their names. */
  readonly tools: ReadonlyMap<string, RegisteredTool>;
  readonly problems: readonly { readonly service: string; readonly text: string }[];
}

const ACCEPTS_JSON = /^(?:\*\/\*|application\/(?:\*|(?:[\w.-]+\+)?json))\s*(?:;|$)/i;
const QUOTED_LENGTH_MAX = 80;
const catalogues = new WeakMap<SchemaDocument, ToolCatalogue>();

/**
 * Returns the tools of the latest revisions, so a gradual release changes tools at its promotion.
 *
 * Registration refuses a wrong tool, but the registry can still hold one: an earlier version has
 * stored it unchecked, an operator has made its service private, or the removal of a deployment has
 * brought back a name that is taken by now. Such a tool is not offered.
 */
export function toolCatalogueOf(document: SchemaDocument): ToolCatalogue {
  const catalogue =
    catalogues.get(document) ??
    buildCatalogue(Array.from(latestRevisionsOf(document).values(), ({ service }) => service));
  catalogues.set(document, catalogue);
  return catalogue;
}

/**
 * Checks the tools of a deployment that has just been added to the document.
 *
 * @throws ServerError `SERVICE_DEFINITION_INVALID`
 */
export function requireValidTools(document: SchemaDocument, { id, services }: StoredDeployment) {
  const serving = [
    latestRevisionsOf(document),
    newestRevisionsOf(canaryDeploymentsOf(document)),
  ].flatMap((revisions) => [...revisions.values()]);
  const own = new Set(services.map(({ name }) => name));
  // An update of a deployment that takes no calls cannot collide with other deployments.
  const others = serving.some(({ deployment }) => deployment.id === id)
    ? serving.map(({ service }) => service).filter(({ name }) => !own.has(name))
    : [];
  const { problems } = buildCatalogue([...services, ...others]);
  const problem = problems.find(({ service }) => own.has(service));
  if (problem !== undefined) throw new ServerError("SERVICE_DEFINITION_INVALID", problem.text);
}

function buildCatalogue(services: readonly StoredService[]): ToolCatalogue {
  const problems: { service: string; text: string }[] = [];
  const valid: RegisteredTool[] = [];
  const report = (service: string, where: string, problem: string) =>
    problems.push({ service, text: `The tool of the ${where} cannot be offered: ${problem}` });
  for (const service of services) {
    const { name, metadata = {} } = service;
    if (TOOL_METADATA in metadata || TOOL_ONCE_METADATA in metadata) {
      report(name, `service ${name}`, `only a handler can be a tool. Move ${TOOL_METADATA} to one`);
    }
    for (const handler of service.handlers) {
      const [tool, problem] = [declaredToolOf(handler.metadata), findProblem(service, handler)];
      if (problem !== undefined) report(name, `handler ${name}/${handler.name}`, problem);
      else if (tool !== undefined) valid.push({ ...tool, service, handler });
    }
  }
  const tools = new Map<string, RegisteredTool>();
  for (const [name, named] of Map.groupBy(valid, (tool) => tool.name)) {
    const paths = named.map(({ service, handler }) => `${service.name}/${handler.name}`);
    for (const [at, tool] of named.entries()) {
      const problem = `${paths[at === 0 ? 1 : 0]} also has the name "${name}". Rename one of them`;
      if (named.length === 1) tools.set(name, tool);
      else report(tool.service.name, `handler ${paths[at]}`, problem);
    }
  }
  return { tools, problems };
}

function findProblem(service: StoredService, handler: StoredHandler): string | undefined {
  const { [TOOL_METADATA]: name, [TOOL_ONCE_METADATA]: once } = handler.metadata ?? {};
  if (name === undefined) {
    return once === undefined ? undefined : `it has no name. Add ${TOOL_METADATA}`;
  }
  const quote = (text: string) => JSON.stringify(shortenText(text, QUOTED_LENGTH_MAX));
  const ofName = findToolNameProblem(name);
  if (ofName !== undefined) return `${TOOL_METADATA} is ${quote(name)}, and ${ofName}`;
  if (once !== undefined && once !== "true" && once !== "false") {
    return `${TOOL_ONCE_METADATA} is ${quote(once)}. Write "true" or "false"`;
  }
  if (service.options.public === false || handler.options.public === false) {
    return `the handler is private. Make it public, or remove ${TOOL_METADATA}`;
  }
  const { contentType, jsonSchema } = handler.input ?? {};
  if (contentType === undefined) return undefined;
  if (!ACCEPTS_JSON.test(contentType)) {
    return `its input is ${quote(contentType)}, and models write JSON. Let it take JSON`;
  }
  if (Object.keys(jsonSchema ?? {}).length === 0) {
    return (
      "its input has no JSON schema, so a model would have to guess. Give it one, or declare " +
      "that it takes none (in TypeScript, input: restate.serde.schema(…) or restate.serde.empty)"
    );
  }
  return JSON.stringify(jsonSchema).includes('"x-mcp-header":')
    ? "Stet does not support x-mcp-header. Remove it from the schema of the input"
    : undefined;
}
