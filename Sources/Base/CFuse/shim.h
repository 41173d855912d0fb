// libfuse 3, its low-level API (fuse_lowlevel.h), and what Swift cannot write of it: structures with bit fields.
#pragma once
#define FUSE_USE_VERSION 34
#include <fuse3/fuse_lowlevel.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <sys/mount.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <unistd.h>

// Since libfuse 3.17, fuse_session_new is a function-like macro, which Swift cannot import.
static inline struct fuse_session *atoll_fuse_session_new(struct fuse_args *arguments, const struct fuse_lowlevel_ops *table, void *data) {
    return fuse_session_new(arguments, table, sizeof *table, data);
}

static inline int atoll_syncfs(int descriptor) { return (int)syscall(SYS_syncfs, descriptor); }

static inline int atoll_fuse_reply_open(fuse_req_t request, uint64_t handle, int keeps_cache, int is_direct) {
    struct fuse_file_info info;
    memset(&info, 0, sizeof info);
    info.fh = handle;
    info.keep_cache = keeps_cache != 0;
    info.direct_io = is_direct != 0;
    return fuse_reply_open(request, &info);
}

static inline int atoll_fuse_reply_create(fuse_req_t request, const struct fuse_entry_param *entry, uint64_t handle, int is_direct) {
    struct fuse_file_info info;
    memset(&info, 0, sizeof info);
    info.fh = handle;
    info.direct_io = is_direct != 0;
    return fuse_reply_create(request, entry, &info);
}

// Whether a WRITE goes to the end of the file, wherever that is. Parts of a long one come one after the other, but for those with O_DIRECT:
// they stay where the kernel has put them.
static inline int atoll_fuse_appends(const struct fuse_file_info *info) {
    return !info->writepage && (info->flags & (O_APPEND | __O_DIRECT)) == O_APPEND;
}

static inline int atoll_fuse_is_writeback(const struct fuse_file_info *info) { return info->writepage; }
static inline int atoll_fuse_is_direct(const struct fuse_file_info *info) { return (info->flags & __O_DIRECT) != 0; }

static inline uint64_t atoll_fuse_device(uint32_t major_number, uint32_t minor_number) {
    return makedev(major_number, minor_number);
}
static inline uint32_t atoll_fuse_major(uint64_t device) { return major(device); }
static inline uint32_t atoll_fuse_minor(uint64_t device) { return minor(device); }

// Takes a mount away: at once though it is in use, or not at all where it is.
static inline int atoll_fuse_unmount(const char *path, int lazily) { return umount2(path, lazily ? MNT_DETACH : 0); }
