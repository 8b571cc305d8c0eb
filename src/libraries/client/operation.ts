/** Operations: sequences of journal entries, written as generators so that they can take turns. */

/** Yields each promise of the SDK that it waits for, and is resumed with that promise's outcome. */
export type Operation<T> = Generator<Promise<unknown>, T, unknown>;

/** Waits for a promise of the SDK within an operation, as `await` does in an async function. */
export function* wait<T>(promise: Promise<T>): Operation<T> {
  return (yield promise) as T;
}

/** Runs an operation while the handler waits for nothing else. */
export async function runAlone<T>(operation: Operation<T>): Promise<T> {
  let next = operation.next();
  while (!next.done) {
    next = await next.value.then(
      (value) => operation.next(value),
      (error: unknown) => operation.throw(error),
    );
  }
  return next.value;
}
