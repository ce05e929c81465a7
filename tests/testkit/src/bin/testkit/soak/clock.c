/* An LD_PRELOAD library that skews the wall clock of one process. No namespace isolates CLOCK_REALTIME, so the library
 * intercepts clock_gettime instead. The file named by SOAK_CLOCK contains the offset in seconds as a 64-bit integer, which
 * may change at any time. Monotonic clocks are not affected. This is written in C because it would need unsafe code in
 * Rust, which the project does not use. */

#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

static int (*real_clock)(clockid_t, struct timespec *);
static const volatile int64_t *ahead_s;

__attribute__((constructor)) static void begin(void)
{
    real_clock = (int (*)(clockid_t, struct timespec *))dlsym(RTLD_NEXT, "clock_gettime");
    const char *name = getenv("SOAK_CLOCK");
    int file = name ? open(name, O_RDONLY | O_CLOEXEC) : -1;
    if (file < 0)
        return;
    void *shared = mmap(NULL, sizeof *ahead_s, PROT_READ, MAP_SHARED, file, 0);
    if (shared != MAP_FAILED)
        ahead_s = shared;
    close(file);
}

int clock_gettime(clockid_t clock, struct timespec *now)
{
    if (!real_clock)
        begin();
    int outcome = real_clock(clock, now);
    if (outcome == 0 && clock == CLOCK_REALTIME && ahead_s)
        now->tv_sec += *ahead_s;
    return outcome;
}
