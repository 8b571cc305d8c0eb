/** The flow control that a service and its handlers declare. */
import { ServerError } from "#core/errors/index";
import {
  compileFlow,
  type FlowPlace,
  flowTextsOf,
  type HandlerFlow,
} from "#core/model/flow-metadata";
import type { StoredHandler, StoredService } from "./schema-document.ts";

/** Earlier builds stored any metadata, so a field that is wrong has no effect here. */
export function handlerFlowOf(
  service: StoredService,
  handler: StoredHandler,
): HandlerFlow | undefined {
  return compileFlow(placeOf(service), placeOf(handler));
}

function placeOf(stored: StoredService | StoredHandler): FlowPlace {
  const { name, metadata, type } = stored;
  const isWorkflowRun = type === "workflow" && !("handlers" in stored);
  return { name, texts: flowTextsOf(metadata), isWorkflowRun };
}

/** The first field that is wrong, with its place and the reason. */
export function findFlowProblem(service: StoredService): string | undefined {
  const general = placeOf(service);
  const places = [{ name: "", texts: {} }, ...service.handlers.map(placeOf)];
  let found: string | undefined;
  for (const handler of places) {
    compileFlow(general, handler, (place, field, problem) => {
      const where =
        place === general ? `service ${service.name}` : `handler ${service.name}/${place.name}`;
      found ??= `stet.${field} of the ${where} is wrong: ${problem}`;
    });
  }
  return found;
}

/** @throws ServerError `UPGRADE_UNFINISHED`, since nodes of earlier builds would not keep limits */
export function refuseEarlyFlow(services: readonly StoredService[]): void {
  for (const service of services) {
    const [field] = [service, ...service.handlers].flatMap((each) =>
      Object.keys(placeOf(each).texts),
    );
    if (field === undefined) continue;
    throw new ServerError(
      "UPGRADE_UNFINISHED",
      `The service ${service.name} can use stet.${field} after "stet cluster finish-upgrade"`,
    );
  }
}
