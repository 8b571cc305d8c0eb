import { expect, test, vi } from "vitest";
import { ObsoleteGroupFlushTask } from "#runtime/partition/leadership/tasks/window-review-task";
import { stub } from "../../../../stub.ts";
import { virtualTime } from "../../../../virtual-time.ts";

test.each([
  ["debounce", 60_000, 0],
  ["debounce", 60_001, 2],
  ["batch", 0, 2],
  [undefined, 0, 0],
  ["batch", undefined, 0],
])(
  "a start and a set-back fire a debounce of a %s handler from %s %i times",
  async (handler, openedAtMs, count) => {
    const time = virtualTime();
    const [stop, apply] = [vi.fn(), vi.fn(async () => true)];
    const onSetBack = vi.fn((_listener: () => void) => stop);
    const window = openedAtMs === undefined ? undefined : { openedAtMs, wakeMs: 5, dueMs: 5 };
    const resolveHandler = (_: string, mode: string) => ({ flow: { group: { policy: { mode } } } });
    const services = {
      clock: { ...time, onSetBack },
      schema: () => ({ version: 1, resolveHandler }),
      flush: vi.fn(),
      tables: () => ({ scan: () => [["group", { handler, window, waiting: [] }]] }),
    };
    const task = new ObsoleteGroupFlushTask(stub({ services, paused: vi.fn(), apply }));

    task.start();
    onSetBack.mock.lastCall?.[0]();
    await time.pass();
    task.close();

    expect([apply.mock.calls.length, stop.mock.calls.length]).toEqual([count, 1]);
  },
);
