/*
 * Breaks the disk or the clock of one process by halves. Linux with glibc only.
 *
 *   cc -shared -fPIC -O2 -o faulty.so faulty.c -ldl
 *   LD_PRELOAD=$PWD/faulty.so FAULTY_CONTROL=/tmp/n1.faults FAULTY_FOLDER=/tmp/n1 stet serve
 *
 * The file FAULTY_CONTROL switches the faults while the process runs. It has one fault a line:
 *
 *   hang 1            durable writes and syncs below FAULTY_FOLDER do not return
 *   hang 2            neither do its other writes, on any thread but the main one
 *   sync-ms 500       durable writes and syncs below FAULTY_FOLDER take this much longer
 *   bad-reads 1       pread fails with EIO for files below FAULTY_FOLDER that have the sticky bit
 *   clock-ms 259200000   the wall clock is this far ahead, or behind if the number is negative
 *
 * A missing file or line means no such fault, and a change takes effect within POLL_MS. Replace the
 * file by a rename, so that the process never reads half of it. FAULTY_FOLDER is an absolute path
 * without symbolic links. A line that this library does not know ends the process.
 *
 * The library sees only calls through libc, so libuv's io_uring must be off, as it is by default.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum { POLL_MS = 20, HANG_SYNCS = 1, HANG_WRITES = 2 };

static _Atomic long long hang, sync_ms, bad_reads, clock_ms;
static _Atomic long long read_at_ms = -POLL_MS;

/* Declares `real`, the function of libc that the enclosing one replaces. */
#define REAL(name)                                                                                 \
  static _Atomic(__typeof__(name) *) real;                                                         \
  if (real == NULL) real = (__typeof__(name) *)dlsym(RTLD_NEXT, #name)

static int real_clock_gettime(clockid_t clock, struct timespec *time) {
  REAL(clock_gettime);
  return real(clock, time);
}

static void read_control_file(const char *path) {
  char text[256] = {0};
  int file = open(path, O_RDONLY | O_CLOEXEC);
  /* A process that is out of descriptors keeps its faults. */
  if (file < 0 && errno != ENOENT) return;
  if (file >= 0) {
    ssize_t length = read(file, text, sizeof text - 1);
    close(file);
    if (length < 0) return;
  }
  long long next_hang = 0, next_sync_ms = 0, next_bad_reads = 0, next_clock_ms = 0;
  char *rest;
  for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
    if (sscanf(line, "hang %lld", &next_hang) == 1) continue;
    if (sscanf(line, "sync-ms %lld", &next_sync_ms) == 1) continue;
    if (sscanf(line, "bad-reads %lld", &next_bad_reads) == 1) continue;
    if (sscanf(line, "clock-ms %lld", &next_clock_ms) == 1) continue;
    fprintf(stderr, "faulty: %s has the unknown line \"%s\"\n", path, line);
    _exit(2);
  }
  hang = next_hang;
  sync_ms = next_sync_ms;
  bad_reads = next_bad_reads;
  clock_ms = next_clock_ms;
}

/* Reads the control file again if that is due. One thread does it, and the others go on. */
static void refresh(void) {
  struct timespec now;
  real_clock_gettime(CLOCK_MONOTONIC, &now);
  long long now_ms = now.tv_sec * 1000LL + now.tv_nsec / 1000000;
  long long before_ms = read_at_ms;
  if (now_ms - before_ms < POLL_MS) return;
  if (!atomic_compare_exchange_strong(&read_at_ms, &before_ms, now_ms)) return;
  const char *path = getenv("FAULTY_CONTROL");
  int saved = errno;
  if (path != NULL) read_control_file(path);
  errno = saved;
}

static void sleep_ms(long long ms) {
  struct timespec left = {ms / 1000, ms % 1000 * 1000000};
  while (nanosleep(&left, &left) != 0 && errno == EINTR) continue;
}

static bool is_in_folder(int file) {
  const char *folder = getenv("FAULTY_FOLDER");
  if (folder == NULL) return false;
  char link[32], path[PATH_MAX];
  snprintf(link, sizeof link, "/proc/self/fd/%d", file);
  ssize_t length = readlink(link, path, sizeof path);
  ssize_t prefix = (ssize_t)strlen(folder);
  if (length < prefix || memcmp(path, folder, (size_t)prefix) != 0) return false;
  return length == prefix || path[prefix] == '/';
}

/* Waits as the faulty disk would, before a write to a file or a sync of it. */
static void await_disk(int file, bool is_sync) {
  refresh();
  if (hang == 0 && sync_ms == 0) return;
  int saved = errno;
  if (is_in_folder(file)) {
    bool is_durable = is_sync || (fcntl(file, F_GETFL) & O_DSYNC) != 0;
    bool is_main_thread = syscall(SYS_gettid) == getpid();
    while (is_durable ? hang >= HANG_SYNCS : hang >= HANG_WRITES && !is_main_thread) {
      sleep_ms(POLL_MS);
      refresh();
    }
    if (is_durable) sleep_ms(sync_ms);
  }
  errno = saved;
}

#define DISK_CALL(result, name, is_sync, parameters, arguments)                                    \
  result name parameters {                                                                         \
    REAL(name);                                                                                    \
    await_disk(file, is_sync);                                                                     \
    return real arguments;                                                                         \
  }

DISK_CALL(int, fsync, true, (int file), (file))
DISK_CALL(int, fdatasync, true, (int file), (file))
DISK_CALL(ssize_t, write, false, (int file, const void *data, size_t size), (file, data, size))
DISK_CALL(ssize_t, writev, false, (int file, const struct iovec *parts, int count),
          (file, parts, count))
DISK_CALL(ssize_t, pwrite, false, (int file, const void *data, size_t size, off_t at),
          (file, data, size, at))
DISK_CALL(ssize_t, pwrite64, false, (int file, const void *data, size_t size, off64_t at),
          (file, data, size, at))
DISK_CALL(ssize_t, pwritev, false, (int file, const struct iovec *parts, int count, off_t at),
          (file, parts, count, at))
DISK_CALL(ssize_t, pwritev64, false, (int file, const struct iovec *parts, int count, off64_t at),
          (file, parts, count, at))

/* The mark belongs to the file, so it follows a rename, and the files of a new store are sound. */
static bool is_unreadable(int file) {
  refresh();
  struct stat status;
  return bad_reads && fstat(file, &status) == 0 && (status.st_mode & S_ISVTX) && is_in_folder(file);
}

#define READ_CALL(name, offset)                                                                    \
  ssize_t name(int file, void *data, size_t size, offset at) {                                     \
    REAL(name);                                                                                    \
    if (!is_unreadable(file)) return real(file, data, size, at);                                   \
    errno = EIO;                                                                                   \
    return -1;                                                                                     \
  }

READ_CALL(pread, off_t)
READ_CALL(pread64, off64_t)

int clock_gettime(clockid_t clock, struct timespec *time) {
  int result = real_clock_gettime(clock, time);
  if (result != 0 || (clock != CLOCK_REALTIME && clock != CLOCK_REALTIME_COARSE)) return result;
  refresh();
  long long offset_ms = clock_ms;
  /* The extra second keeps the nanoseconds positive. */
  long long nanoseconds = time->tv_nsec + (offset_ms % 1000 + 1000) * 1000000;
  time->tv_sec += offset_ms / 1000 - 1 + nanoseconds / 1000000000;
  time->tv_nsec = nanoseconds % 1000000000;
  return 0;
}

int gettimeofday(struct timeval *restrict time, void *restrict zone) {
  (void)zone;
  struct timespec now;
  if (clock_gettime(CLOCK_REALTIME, &now) != 0) return -1;
  *time = (struct timeval){now.tv_sec, now.tv_nsec / 1000};
  return 0;
}

time_t time(time_t *result) {
  struct timespec now;
  if (clock_gettime(CLOCK_REALTIME, &now) != 0) return -1;
  if (result != NULL) *result = now.tv_sec;
  return now.tv_sec;
}
