/** Describes failures of the Kafka client for operators. */
import { ServerError } from "#core/errors/index";

interface ClientError extends Error {
  readonly apiId?: string;
  readonly serverErrorMessage?: string | null;
  readonly errors?: readonly unknown[];
}

/** Advice for failures whose text matches the pattern. */
const HINTS: readonly (readonly [RegExp, string])[] = [
  [/SASL_AUTHENTICATION_FAILED/, "check the user name and the password or token"],
  [/UNSUPPORTED_SASL_MECHANISM/, "check sasl.mechanism"],
  [/self-signed|unable to (verify|get)/, "name its authority in ssl.ca.location or ssl.ca.pem"],
  [/certificate required|bad certificate/, "the broker wants a client certificate"],
  [/Connection closed|ILLEGAL_SASL_STATE|TLS handshake/, "if this lasts, check security.protocol"],
];

/**
 * Returns an error and its chain of causes. If an error has several causes, the chain follows the
 * last.
 */
function chainOf(error: unknown): ClientError[] {
  if (!(error instanceof Error)) return [];
  return [error, ...chainOf((error as ClientError).errors?.at(-1) ?? error.cause)];
}

/** The name of the broker's error, such as `NOT_COORDINATOR`. */
export function brokerErrorNameOf(error: unknown): string | undefined {
  return chainOf(error).findLast(({ apiId }) => apiId !== undefined)?.apiId;
}

export function describeKafkaFailure(error: unknown): string {
  if (error instanceof ServerError) return error.message;
  const parts = chainOf(error)
    .filter(({ errors }) => errors === undefined)
    .map(({ message, apiId, serverErrorMessage }) => {
      const text = (serverErrorMessage || message).trim().replace(/\.$/, "");
      return apiId === undefined ? text : `${text} (${apiId})`;
    });
  const text = [...new Set(parts)].join(": ") || String(error);
  const hint = HINTS.find(([words]) => words.test(text))?.[1];
  return hint === undefined ? text : `${text}; ${hint}`;
}

export function kafkaUnavailableError(cluster: string, error: unknown): ServerError {
  const text = `Kafka cluster '${cluster}': ${describeKafkaFailure(error)}`;
  return new ServerError("KAFKA_UNAVAILABLE", text, { cause: error });
}
