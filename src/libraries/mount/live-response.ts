/** Passes the SDK's response on in a way that proxies and hosts neither hold back nor cut off. */
import { systemScheduler } from "#async/timers";

export type Route = (request: Request) => Promise<Response>;

/** A node that drops the empty frame sends this header. Any other would fail the attempt. */
const KEEP_ALIVE_HEADER = "stet-keep-alive";
const KEEP_ALIVE_FRAME = [0xff, 0xff, 0, 0, 0, 0, 0, 0];
/** Bun cuts a response after 10 s of silence, and nginx after 60 s. */
const SILENCE_MS_MAX = 3_000;

/**
 * Holds the head back until the body begins. The SDK answers before it has read the journal, and
 * some proxies stop sending a request when they see its answer.
 *
 * @param isBidirectional true if the request stays open while the handler runs
 */
export async function respondLive(endpoint: Route, request: Request, isBidirectional: boolean) {
  const isAsked = request.headers.has(KEEP_ALIVE_HEADER);
  let isRead = isBidirectional;
  const onRead = () => {
    isRead = true;
  };
  const response = await endpoint(isAsked && !isRead ? watchBody(request, onRead) : request);
  const { body, status } = response;
  const reader = (body as ReadableStream<Uint8Array>).getReader();
  // This also holds on to the request, whose signal would not fire after its collection. After an
  // abort, the empty frame lets the host see the response, and cancel it.
  const mayFill = () => isRead || request.signal.aborted;
  const next = isAsked ? fillSilence(reader, mayFill) : async () => (await reader.read()).value;
  const first = await next();
  const forward = (controller: ReadableStreamDefaultController, chunk: Uint8Array | undefined) =>
    chunk === undefined ? controller.close() : controller.enqueue(chunk);
  const stream = new ReadableStream({
    start: (controller) => forward(controller, first),
    pull: async (controller) => forward(controller, await next()),
    // The request's signal ends the attempt. Its last writes must not fail or block.
    cancel() {
      reader.releaseLock();
      body?.pipeTo(new WritableStream()).catch(() => {});
    },
  });
  // Compression or a proxy's buffer would keep a finished step from being recorded.
  const headers = new Headers(response.headers);
  headers.set("cache-control", "no-store, no-transform");
  headers.set("x-accel-buffering", "no");
  return new Response(stream, { status, headers });
}

function watchBody({ url, method, headers, signal, body }: Request, onRead: () => void): Request {
  const watched = body?.pipeThrough(new TransformStream({ flush: onRead })) ?? null;
  return new Request(url, { method, headers, signal, body: watched, duplex: "half" });
}

/**
 * Returns a function that gives the next chunk, the empty frame after a silence, or undefined at
 * the end. The SDK writes whole frames, so the empty one never splits another.
 */
function fillSilence(reader: ReadableStreamDefaultReader<Uint8Array>, mayFill: () => boolean) {
  let reading: ReturnType<typeof reader.read> | undefined;
  return async (): Promise<Uint8Array | undefined> => {
    const read = reading ?? reader.read();
    reading = read;
    do {
      const { promise, resolve } = Promise.withResolvers<undefined>();
      const timer = systemScheduler.after(SILENCE_MS_MAX, () => resolve(undefined));
      const result = await Promise.race([read, promise]).finally(() => timer.cancel());
      if (result !== undefined) {
        reading = undefined;
        return result.value;
      }
    } while (!mayFill());
    return Uint8Array.from(KEEP_ALIVE_FRAME);
  };
}
