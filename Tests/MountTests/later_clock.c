// A library for LD_PRELOAD that moves the wall clock forward by SHIFT seconds.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <pthread.h>
#include <semaphore.h>
#include <time.h>

#define FIND_REAL(name) \
    static __typeof__(name) *real; \
    if (!real) real = dlsym(RTLD_NEXT, #name)

// The kernel compares deadlines with the real clock. Those of the monotonic clock are too small to match.
static struct timespec unshifted(struct timespec deadline) {
    if (deadline.tv_sec > time(0) + SHIFT / 2) deadline.tv_sec -= SHIFT;
    return deadline;
}

int clock_gettime(clockid_t clock, struct timespec *now) {
    FIND_REAL(clock_gettime);
    int result = real(clock, now);
    if (result == 0 && clock == CLOCK_REALTIME) now->tv_sec += SHIFT;
    return result;
}

int sem_timedwait(sem_t *semaphore, const struct timespec *deadline) {
    FIND_REAL(sem_timedwait);
    struct timespec earlier = unshifted(*deadline);
    return real(semaphore, &earlier);
}

int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *deadline) {
    FIND_REAL(pthread_cond_timedwait);
    struct timespec earlier = unshifted(*deadline);
    return real(condition, mutex, &earlier);
}
