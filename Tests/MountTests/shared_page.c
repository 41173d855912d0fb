// Usage: shared_page FILE SECONDS MAPPED
//
// One thread writes a counter to the first 8 bytes of a page and reads it back. Others read the page, and cause its invalidation by opening
// and locking the file. With MAPPED, one more counts in the next 8 bytes through a shared mapping. Prints both counters, or fails at the
// first stale value. Python's threads are too slow to meet this race.
#include <err.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

static const char *path;
static int file;
static volatile int64_t *mapping;
static int64_t mapped;
static atomic_bool is_done;

static void expect(const char *what, int64_t found, int64_t expected) {
    if (found != expected) errx(1, "%s: found %ld, expected %ld", what, (long)found, (long)expected);
}

static int64_t read_counter(void) {
    int64_t value;
    if (pread(file, &value, sizeof value, 0) != sizeof value) err(1, "pread");
    return value;
}

static void *read_page(void *unused) {
    for (; !is_done; usleep(20)) read_counter();
    return unused;
}

static void *invalidate_page(void *unused) {
    for (int round = 0; !is_done; round++, usleep(20)) {
        int other = open(path, O_RDONLY);
        if (other < 0 || (round % 2 && flock(other, LOCK_SH)) || close(other)) err(1, "open, flock or close");
    }
    return unused;
}

static void *count_in_mapping(void *unused) {
    while (!is_done) {
        mapping[1] = ++mapped;
        usleep(50);
        expect("mapped counter", mapping[1], mapped);
    }
    return unused;
}

int main(int count, char **arguments) {
    if (count != 4) errx(2, "usage: shared_page FILE SECONDS MAPPED");
    path = arguments[1];
    file = open(path, O_RDWR | O_CREAT | O_EXCL, 0644);
    if (file < 0 || ftruncate(file, 4096)) err(1, "%s", path);
    if (atoi(arguments[3])) mapping = mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (mapping == MAP_FAILED) err(1, "mmap");

    void *(*const bodies[])(void *) = {read_page, read_page, invalidate_page, count_in_mapping};
    pthread_t threads[4];
    int started = mapping ? 4 : 3;
    for (int index = 0; index < started; index++) {
        if (pthread_create(&threads[index], NULL, bodies[index], NULL)) errx(1, "pthread_create");
    }
    int64_t written = 0;
    for (time_t end = time(NULL) + atoi(arguments[2]); time(NULL) <= end;) {
        written++;
        if (pwrite(file, &written, sizeof written, 0) != sizeof written) err(1, "pwrite");
        if (mapping) expect("written counter, through the mapping", mapping[0], written);
        expect("written counter", read_counter(), written);
    }
    is_done = 1;
    for (int index = 0; index < started; index++) pthread_join(threads[index], NULL);
    if ((mapping && msync((void *)mapping, 4096, MS_SYNC)) || close(file)) err(1, "msync or close");
    printf("%ld %ld\n", (long)written, (long)mapped);
    return 0;
}
