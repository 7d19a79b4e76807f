/**
 * Fault injection for real files: a small file system that fills up (requires mount privileges) and
 * failing system calls (requires a C compiler). If a prerequisite is missing, the setup function
 * returns a reason to skip the test.
 */
import { spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { skipWithoutLinux, skipWithoutTool } from '../requirements.ts';

/** Mounts a small file system. @returns the reason for a failure, or `false` on success. */
export function whyNotMounted(path: string, mebibytes = 8): string | false {
  mkdirSync(path, { recursive: true });
  const missing = skipWithoutLinux || skipWithoutTool('mount');
  if (missing) return missing;
  const mounted = spawnSync('mount', [
    '-t',
    'tmpfs',
    '-o',
    `size=${mebibytes}m`,
    'quorate-test',
    path,
  ]);
  return mounted.status !== 0 && 'needs the privilege to mount a tmpfs';
}

/** Unmounts lazily, so open files remain usable. */
export function unmount(path: string): void {
  spawnSync('umount', ['--lazy', path]);
}

/**
 * Fails the calls named by BAD_CALL_NAME while the file BAD_CALL_FLAG exists. `meta` names writes of
 * LMDB's meta page, and `far` names vectored writes beyond the first 10 MB.
 */
const shimSource = `
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>
static int bad(const char *call) {
  const char *flag = getenv("BAD_CALL_FLAG"), *name = getenv("BAD_CALL_NAME");
  if (!flag || !name || strcmp(name, call) || access(flag, F_OK)) return 0;
  errno = atoi(getenv("BAD_CALL_ERRNO"));
  return 1;
}
#define REAL(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))
int fdatasync(int fd) { return bad("fdatasync") ? -1 : REAL(fdatasync)(fd); }
int fsync(int fd) { return bad("fdatasync") ? -1 : REAL(fsync)(fd); }
ssize_t pwrite64(int fd, const void *from, size_t size, off_t at) {
  return bad("pwrite") || (size < 512 && bad("meta")) ? -1 : REAL(pwrite64)(fd, from, size, at);
}
ssize_t pwrite(int fd, const void *from, size_t size, off_t at) {
  return bad("pwrite") || (size < 512 && bad("meta")) ? -1 : REAL(pwrite)(fd, from, size, at);
}
ssize_t pwritev(int fd, const struct iovec *from, int count, off_t at) {
  return bad("pwrite") ? -1 : REAL(pwritev)(fd, from, count, at);
}
ssize_t writev(int fd, const struct iovec *from, int count) {
  return lseek(fd, 0, SEEK_CUR) > 10000000 && bad("far") ? -1 : REAL(writev)(fd, from, count);
}
/* Aborts when an error text overruns its new buffer, which glibc detects only by chance. */
void *__libc_malloc(size_t);
int vsprintf(char *, const char *, va_list);
static __thread struct { void *start; size_t size; } newest __attribute__((tls_model("initial-exec")));
void *malloc(size_t size) { return newest.start = __libc_malloc(newest.size = size); }
int sprintf(char *to, const char *format, ...) {
  size_t size = to == newest.start ? newest.size : (size_t)-1;
  va_list values;
  va_start(values, format);
  int length = vsprintf(to, format, values);
  va_end(values);
  if (length > 0 && (size_t)length >= size) abort();
  return length;
}
`;

/** Compiles the shim. @returns the reason for a failure, or `false` on success. */
export function whyNoShim(path: string): string | false {
  if (skipWithoutLinux) return skipWithoutLinux;
  const source = `${path}.c`;
  writeFileSync(source, shimSource);
  const compiled = spawnSync('gcc', ['-shared', '-fPIC', '-o', path, source, '-ldl']);
  return skipWithoutTool('gcc and the C library headers', compiled.status === 0);
}

/** The environment of a process in which a call fails while the flag exists. */
export function failingCall(shim: string, flag: string, call: string, errno: number) {
  return {
    LD_PRELOAD: shim,
    BAD_CALL_FLAG: flag,
    BAD_CALL_NAME: call,
    BAD_CALL_ERRNO: String(errno),
  };
}

/** The errno values that tests inject. */
export const errnos = { EIO: 5, ENOSPC: 28, EDQUOT: 122 } as const;
