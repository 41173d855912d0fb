// Linked into the bundled Expat, which salts its hash tables with this function. glibc has it only from 2.36 on.
#include <errno.h>
#include <stdlib.h>
#include <sys/random.h>

__attribute__((visibility("hidden"))) void arc4random_buf(void *buffer, size_t size) {
    for (size_t filled = 0; filled < size;) {
        ssize_t count = getrandom((char *)buffer + filled, size - filled, 0);
        if (count >= 0) filled += (size_t)count;
        else if (errno != EINTR) abort();
    }
}
