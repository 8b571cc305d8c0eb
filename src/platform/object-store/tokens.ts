/** Access tokens of Google and Azure: how a node asks for them, and reads what it is given. */
import {
  type AwsHost,
  type AwsWorld,
  askService,
  CredentialsError,
  isTemporary,
  type ServiceRequest,
} from "#platform/aws/index";
import { reasonOf } from "./store-client.ts";

export interface AccessToken {
  readonly value: string;
  readonly expiresAtMs?: number | undefined;
}

/** Rejects with `CredentialsError`. */
export type TokenSource = () => Promise<AccessToken>;

/** A JSON object that came from outside. */
export type Fields = Readonly<Record<string, unknown>>;

/** The fields of a JSON object; none for other texts, since the parser's error quotes secrets. */
export function fieldsOf(text: string): Fields {
  try {
    return Object(JSON.parse(text));
  } catch {
    return {};
  }
}

/** The value of the first of these variables that is set. */
export function variable({ environment }: AwsWorld, ...names: string[]): string | undefined {
  return names.map((name) => environment[name]?.trim()).find(Boolean);
}

export function isOn(world: AwsWorld, name: string): boolean {
  return /^(1|true|on|yes|y)$/i.test(variable(world, name) ?? "");
}

/** Whether the well-known address of a metadata service may be asked. */
export function mayAskMetadata(world: AwsWorld): boolean {
  const isOff = variable(world, "METADATA_SERVER_DETECTION")?.toLowerCase() === "none";
  return world.mayAskInstance === true && !isOff;
}

/**
 * Refuses an address without TLS, unless a variable allows it.
 *
 * @throws CredentialsError
 */
export function requireTls(url: URL, allowedBy: string, world: AwsWorld): URL {
  if (url.protocol === "https:" || isOn(world, allowedBy)) return url;
  throw new CredentialsError(
    `The connection to ${url.origin} is not encrypted. ` +
      `Use https, or allow it with ${allowedBy}=true`,
  );
}

/** A request with a form, as OAuth has it. */
export function postForm(url: URL, form: Readonly<Record<string, string>>) {
  const headers = { "content-type": "application/x-www-form-urlencoded" };
  const body = new URLSearchParams(form).toString();
  return { method: "POST", url, headers, body, isLocal: false } as const;
}

/**
 * Sends a request that has to succeed, and resolves with the text of its answer.
 *
 * @throws CredentialsError
 */
export async function askText(request: ServiceRequest, world: AwsWorld): Promise<string> {
  const { status, text } = await askService(request, world);
  if (status === 200) return text;
  const { error, error_description: description, message } = fieldsOf(text);
  const words = [error, Object(error).message, description, message];
  const said = [status, ...words.filter((each) => typeof each === "string")].join(" ");
  // Azure's metadata service says 410 while it is being updated.
  const mayPass = isTemporary(status) || status === 410;
  throw new CredentialsError(
    `${request.origin} answered with ${reasonOf(said, undefined)}`,
    mayPass,
  );
}

/** @throws CredentialsError */
export async function askToken(request: ServiceRequest, host: AwsHost): Promise<AccessToken> {
  const askedMs = host.clock.nowMs();
  const fields = fieldsOf(await askText(request, host));
  const value = fields["access_token"] ?? fields["accessToken"];
  if (typeof value !== "string" || value === "") {
    throw new CredentialsError(`${request.origin} answered without an access token`);
  }
  // Managed identities give numbers as text, and some only the end; impersonation gives a date.
  const ends = [
    askedMs + Number(fields["expires_in"]) * 1_000,
    Number(fields["expires_on"]) * 1_000,
    Date.parse(String(fields["expireTime"])),
  ];
  return { value, expiresAtMs: ends.find(Number.isFinite) };
}

/** Nothing tells whether a machine is in that cloud: most that get here just lack their keys. */
export function asLastResort(source: TokenSource, none: string): TokenSource {
  return () =>
    source().catch((error: CredentialsError) => {
      throw new CredentialsError(`${none}. ${error.message}`, error.isTemporary);
    });
}

/** Reads a token that the platform renews in its file. @throws CredentialsError */
export function readTokenFile(path: string, host: AwsHost): string {
  const text = host.readFile(path)?.trim();
  if (text) return text;
  // Every JWT begins like that.
  const rest = path.startsWith("eyJ") ? ". Name its file, not the token itself" : `, ${path}`;
  throw new CredentialsError(`Cannot read the token of the workload identity${rest}`);
}
