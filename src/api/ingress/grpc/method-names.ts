/**
 * Finds services and handlers by their gRPC names, in which characters that protobuf forbids are
 * replaced.
 */
import type { HandlerCache, HandlerEntry, ServiceEntry } from "#runtime/calls/handler-cache";
import { handlerNotFound, invalidArgument, serviceNotFound } from "#runtime/submit/ingress-error";

const NOT_IN_NAMES = /[^A-Za-z0-9_.]/g;

/** Returns the gRPC name of a service or handler. */
export function grpcNameOf(name: string): string {
  return name.replaceAll(NOT_IN_NAMES, "_");
}

/**
 * Finds the handler that a message names. An exact name wins over the gRPC name of another handler.
 *
 * @throws IngressError if no handler matches, or more than one
 */
export function findNamedHandler(
  handlers: HandlerCache,
  serviceName: string,
  handlerName: string,
): HandlerEntry {
  if (serviceName === "" || handlerName === "") {
    throw invalidArgument("name the service and the handler in 'target'");
  }
  const service = handlers.service(serviceName);
  const exact = service && handlers.handler(service, handlerName);
  return exact ?? findHandlerByGrpcName(handlers, serviceName, handlerName);
}

/**
 * Finds the handler that a gRPC method maps to.
 *
 * @throws IngressError if no handler matches, or more than one
 */
export function findHandlerByGrpcName(
  handlers: HandlerCache,
  serviceName: string,
  methodName: string,
): HandlerEntry {
  const service = findServiceByGrpcName(handlers, serviceName);
  if (service === undefined) throw serviceNotFound(serviceName);
  const exact = handlers.handler(service, methodName);
  if (exact !== undefined) return exact;
  const name = findName(handlers.handlerNames(service.name), methodName);
  const found = name === undefined ? undefined : handlers.handler(service, name);
  if (found === undefined) throw handlerNotFound(service.name, methodName);
  return found;
}

/**
 * Returns the registered service with the given gRPC name, or undefined if there is none.
 * @throws IngressError if the name matches more than one service
 */
export function findServiceByGrpcName(
  handlers: HandlerCache,
  grpcName: string,
): ServiceEntry | undefined {
  const exact = handlers.service(grpcName);
  // Only a gRPC name with an underscore can match several services, since underscores replace the
  // characters that protobuf forbids. Any other exact match is unique.
  if (exact !== undefined && !grpcName.includes("_")) return exact;
  const name = findName(handlers.serviceNames(), grpcName);
  return name === undefined ? undefined : handlers.service(name);
}

function findName(names: readonly string[], grpcName: string): string | undefined {
  const found = names.filter((name) => grpcNameOf(name) === grpcName);
  if (found.length <= 1) return found[0];
  const text = `'${grpcName}' stands for ${found.map((name) => `'${name}'`).join(" and ")}`;
  throw invalidArgument(`${text}; rename one, or call them by name`);
}
