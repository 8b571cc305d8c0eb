// Method: feeds the meter with seconds of made-up measurements.
import { expect, test } from "vitest";
import { DiskMeter } from "../../../../cluster/fitness/disk-meter.ts";

function syncMsOf(bytes: number, isShortOfCpu: boolean): number | undefined {
  const meter = new DiskMeter();
  for (let second = 0; second < 10; second++) {
    meter.noteWrite(bytes, 500);
    meter.endSecond(0, isShortOfCpu);
  }
  return meter.syncMs;
}

test("the meter counts slow writes, unless their size or a lack of CPU explains them", () => {
  expect(syncMsOf(256 * 1024, false)).toBe(500);
  expect(syncMsOf(15 * 1024 * 1024, false)).toBe(200);
  expect(syncMsOf(15 * 1024 * 1024 + 1, false)).toBeUndefined();
  expect(syncMsOf(1024 * 1024, true)).toBeUndefined();
  expect(syncMsOf(100, true)).toBeUndefined();
});

test.each([
  [[900, 500], [], 400, true],
  [[900, 110], [], undefined, false],
  [[260], [250], 250, true],
  [[900], [9], 9, false],
])("writes of 5 MiB in %j ms and small ones in %j ms count as %s", (large, small, ms, doubts) => {
  const meter = new DiskMeter();

  for (let second = 0; second < 4; second++) {
    for (const each of large) meter.noteWrite(5 * 1024 * 1024, each);
    for (const each of small) meter.noteWrite(1, each);
    expect(meter.endSecond(0, false)).toBe(small.length > 0);
  }

  expect([meter.syncMs, meter.isInDoubt]).toEqual([ms, doubts]);
  for (let second = 0; second < 5; second++) meter.endSecond(0, false);
  expect(meter.syncMs).toBeUndefined();
});

test("the meter does not take a pause of the process for a hung write", () => {
  const meter = new DiskMeter();

  meter.endSecond(60_000, true);

  expect(meter.stallMs).toBe(1_000);
});

/** Each word is a second, with the durations of its writes. A "!" marks a lack of CPU. */
test.each([
  ["9 9 9", undefined],
  ["60 10 50 20 40 30.4", 30],
  ["60 10 50 20 40 30 70", 40],
  ["1 1 90,5,80 9 9 9", 5],
  ["9 9 9 9 - - - -", 9],
  ["9 9 9 9 - - - - -", undefined],
  ["2000 2000", 2_000],
  ["1999 1999", undefined],
  ["9000", undefined],
  ["9 9 9 49!", 9],
  ["9 9 9 50!", undefined],
  ["9 9 9 9 49 500", 9],
  ["9 9 9 9 50 - 50", 50],
  ["9 9 9 9 60 199", 199],
  ["9 9 9 9 60 200", undefined],
  ["9 9 9 210 9 9 9 210", 9],
  ["60 60 60 119 500", 60],
  ["60 60 60 120 120", 120],
  ["200 200 200 900 900", 200],
  ["9 9 9 9 500! 500!", undefined],
  ["500 500 9 9 9 9 9 9", undefined],
  ["500 500 9 9 9 9 9 9 9", 9],
  ["9 9 200 200 200", 200],
])("the seconds %s have a typical write of %s ms", (seconds, syncMs) => {
  const meter = new DiskMeter();

  for (const second of seconds.split(" ")) {
    for (const ms of second.match(/[\d.]+/g) ?? []) meter.noteWrite(1, Number(ms));
    expect(meter.endSecond(0, second.endsWith("!"))).toBe(second !== "-");
  }

  expect(meter.syncMs).toBe(syncMs);
});

test.each([
  ["199", 0],
  ["200", 12],
  ["9 200", 0],
  ["probe 200", 0],
  ["probe 200 200", 12],
])("the writes %s leave a doubt for %i s", (writes, seconds) => {
  const meter = new DiskMeter();
  for (const write of writes.split(" ")) {
    if (write === "probe") meter.noteProbe();
    else meter.noteWrite(1, Number(write));
  }

  let count = 0;
  for (; meter.isInDoubt && count < 99; count++) meter.endSecond(0, false);

  expect(count).toBe(seconds);
});

test("a stall counts from 200 ms on, and ends with its write", () => {
  const meter = new DiskMeter();
  const stallAt = (writingMs: number) => {
    meter.endSecond(writingMs, false);
    return meter.stallMs;
  };

  expect([199, 200, 9_000, 0, 9_000].map(stallAt)).toEqual([0, 200, 3_000, 0, 1_000]);
  expect(meter.isInDoubt).toBe(true);
  meter.noteWrite(1_000_000, 9_000);
  expect([meter.isInDoubt, stallAt(9_000)]).toEqual([false, 1_000]);
});

test("a write that lasts through two seconds makes a good median unclear", () => {
  const meter = new DiskMeter();
  for (let second = 0; second < 6; second++) {
    meter.noteWrite(1, 9);
    meter.endSecond(0, false);
  }
  const syncMsAt = (writingMs: number) => {
    meter.endSecond(writingMs, false);
    return meter.syncMs;
  };

  expect([500, 1_500].map(syncMsAt)).toEqual([9, undefined]);
});
