/*
 * In a process that preloads this library, `pread` fails with EIO on each file that has the sticky
 * bit. Like a bad sector, that mark stays with the file when its folder is renamed.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

ssize_t pread64(int file, void *data, size_t size, off64_t at) {
  struct stat status;
  if (fstat(file, &status) == 0 && (status.st_mode & S_ISVTX) != 0) {
    errno = EIO;
    return -1;
  }
  return syscall(SYS_pread64, file, data, size, at);
}

ssize_t pread(int file, void *data, size_t size, off_t at) { return pread64(file, data, size, at); }
