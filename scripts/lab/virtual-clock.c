/* Preloaded into the kernel that scripts/lab/kernel starts, if LVS_LAB_CLOCK=virtual.
 *
 * It gives the guest its own clock, so that tests neither wait nor depend on the load of the host:
 *
 * - While the guest works, its clock runs SLOWDOWN times slower than the host's. User-mode Linux then looks as fast as real
 *   hardware from the inside, and a stall of the host shrinks by the same factor.
 * - When the guest has nothing to do, its clock jumps to the next timer. This is safe because it has no input from outside.
 *
 * The kernel reads CLOCK_MONOTONIC and programs one POSIX timer with relative times. How it idles depends on its version. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdint.h>
#include <time.h>
#include <unistd.h>

#define SLOWDOWN 10
#define NANOS_PER_SECOND 1000000000

static int (*host_clock_gettime)(clockid_t, struct timespec *);
static int (*host_timer_settime)(timer_t, int, const struct itimerspec *, struct itimerspec *);
static int (*host_sigsuspend)(const sigset_t *);
static int (*host_poll)(struct pollfd *, nfds_t, int);

static timer_t guest_timer;
static int has_timer;
/* The sum of all jumps, in the guest's nanoseconds. */
static int64_t skipped;

__attribute__((constructor)) static void find_host_functions(void) {
    host_clock_gettime = dlsym(RTLD_NEXT, "clock_gettime");
    host_timer_settime = dlsym(RTLD_NEXT, "timer_settime");
    host_sigsuspend = dlsym(RTLD_NEXT, "sigsuspend");
    host_poll = dlsym(RTLD_NEXT, "poll");
}

static int64_t to_nanos(struct timespec time) { return time.tv_sec * NANOS_PER_SECOND + time.tv_nsec; }

static struct timespec from_nanos(int64_t nanos) { return (struct timespec){nanos / NANOS_PER_SECOND, nanos % NANOS_PER_SECOND}; }

int clock_gettime(clockid_t clock, struct timespec *time) {
    int result = host_clock_gettime(clock, time);
    if (clock == CLOCK_MONOTONIC)
        *time = from_nanos(to_nanos(*time) / SLOWDOWN + skipped);
    return result;
}

int timer_settime(timer_t timer, int flags, const struct itimerspec *times, struct itimerspec *old) {
    struct itimerspec slower = {
        .it_value = from_nanos(to_nanos(times->it_value) * SLOWDOWN),
        .it_interval = from_nanos(to_nanos(times->it_interval) * SLOWDOWN),
    };
    guest_timer = timer;
    has_timer = 1;
    return host_timer_settime(timer, flags, &slower, old);
}

/* Moves the clock to the expiry of the timer and fires it. The caller must have blocked SIGALRM. */
static void skip_to_timer(void) {
    struct itimerspec left;
    if (has_timer && timer_gettime(guest_timer, &left) == 0 && to_nanos(left.it_value) > 0) {
        skipped += to_nanos(left.it_value) / SLOWDOWN;
        left.it_value = from_nanos(1);
        host_timer_settime(guest_timer, 0, &left, NULL);
    }
}

/* Linux 5.10 idles here. */
int clock_nanosleep(clockid_t clock, int flags, const struct timespec *time, struct timespec *left) {
    sigset_t alarm, before;
    sigemptyset(&alarm);
    sigaddset(&alarm, SIGALRM);
    sigprocmask(SIG_BLOCK, &alarm, &before);
    skip_to_timer();
    ppoll(NULL, 0, time, &before);
    sigprocmask(SIG_SETMASK, &before, NULL);
    return EINTR;
}

/* Linux 6.1 and 6.12 idle here. */
int sigsuspend(const sigset_t *mask) {
    skip_to_timer();
    return host_sigsuspend(mask);
}

/* Linux 7.2 idles here, on a signalfd. Its other threads poll for their own work. */
int poll(struct pollfd *files, nfds_t count, int timeout) {
    if (timeout < 0 && gettid() == getpid() && host_poll(files, count, 0) == 0)
        skip_to_timer();
    return host_poll(files, count, timeout);
}
