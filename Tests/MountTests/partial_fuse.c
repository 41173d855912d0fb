// A preloaded library that makes the kernel's FUSE look like gVisor's: -DNO_LOCKS offers no locks at INIT, and -DNO_INVALIDATIONS
// rejects notifications.
#define _GNU_SOURCE
#include <errno.h>
#include <linux/fuse.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>
#include <unistd.h>

static int is_fuse(int file) {
    struct stat status;
    return fstat(file, &status) == 0 && S_ISCHR(status.st_mode) && status.st_rdev == makedev(10, 229);
}

#ifdef NO_LOCKS
ssize_t read(int file, void *buffer, size_t size) {
    ssize_t count = syscall(SYS_read, file, buffer, size);
    struct fuse_in_header *header = buffer;
    if (count > 0 && is_fuse(file) && header->opcode == FUSE_INIT)
        ((struct fuse_init_in *)(header + 1))->flags &= ~(FUSE_POSIX_LOCKS | FUSE_FLOCK_LOCKS);
    return count;
}
#endif

#ifdef NO_INVALIDATIONS
ssize_t writev(int file, const struct iovec *parts, int count) {
    if (!is_fuse(file) || ((struct fuse_out_header *)parts[0].iov_base)->unique != 0) return syscall(SYS_writev, file, parts, count);
    errno = EINVAL;
    return -1;
}
#endif
