/** Talks to the API server through `kubectl proxy`, which costs less than a process per request. */

export const PROXY_PORT = 8001;
export const API = `http://127.0.0.1:${PROXY_PORT}`;

/** @throws Error with the server's message unless the request succeeds */
export async function askApi<T>(method: string, path: string, body?: object): Promise<T> {
  const response = await fetch(API + path, {
    method,
    headers: { "content-type": "application/json" },
    body: body === undefined ? null : JSON.stringify(body),
  });
  if (!response.ok) throw new Error(`${method} ${path}: ${await response.text()}`);
  return (await response.json()) as T;
}
