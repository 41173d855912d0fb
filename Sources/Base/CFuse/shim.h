// libfuse 3, its low-level API (fuse_lowlevel.h), and what Swift cannot write of it: structures with bit fields.
#pragma once
#define FUSE_USE_VERSION 34
#include <fuse3/fuse_lowlevel.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/syscall.h>
#include <sys/sysmacros.h>
#include <sys/uio.h>
#include <sys/xattr.h>
#include <unistd.h>

// Since libfuse 3.17, fuse_session_new is a function-like macro, which Swift cannot import.
static inline struct fuse_session *atoll_fuse_session_new(struct fuse_args *arguments, const struct fuse_lowlevel_ops *table, void *data) {
    return fuse_session_new(arguments, table, sizeof *table, data);
}

static inline int atoll_syncfs(int descriptor) { return (int)syscall(SYS_syncfs, descriptor); }

static inline int atoll_fuse_reply_open(fuse_req_t request, uint64_t handle, int keeps_cache) {
    struct fuse_file_info info;
    memset(&info, 0, sizeof info);
    info.fh = handle;
    info.keep_cache = keeps_cache != 0;
    return fuse_reply_open(request, &info);
}

static inline int atoll_fuse_reply_opendir(fuse_req_t request, uint64_t handle, int keeps_listing) {
    struct fuse_file_info info;
    memset(&info, 0, sizeof info);
    info.fh = handle;
    info.keep_cache = info.cache_readdir = keeps_listing != 0;
    return fuse_reply_open(request, &info);
}

// FUSE passthrough, of Linux 6.9 (include/uapi/linux/fuse.h). libfuse has it only from 3.17 on.
struct atoll_fuse_backing_map { int32_t file; uint32_t flags; uint64_t padding; };

static inline int atoll_fuse_backing_open(int device, int file) {
    struct atoll_fuse_backing_map map = {file, 0, 0};
    return ioctl(device, _IOW(229, 1, struct atoll_fuse_backing_map), &map);
}

static inline int atoll_fuse_backing_close(int device, int32_t id) { return ioctl(device, _IOW(229, 2, uint32_t), &id); }

// Sends a fuse_open_out with FOPEN_PASSTHROUGH.
static inline int atoll_fuse_reply_passthrough(fuse_req_t request, uint64_t handle, int32_t id) {
    struct { uint64_t handle; uint32_t flags; int32_t id; } reply = {handle, 1 << 7, id};
    return fuse_reply_buf(request, (const char *)&reply, sizeof reply);
}

static inline int atoll_fuse_reply_create(fuse_req_t request, const struct fuse_entry_param *entry, uint64_t handle) {
    struct fuse_file_info info;
    memset(&info, 0, sizeof info);
    info.fh = handle;
    return fuse_reply_create(request, entry, &info);
}

// Sends FUSE_NOTIFY_INVAL_ENTRY with FUSE_EXPIRE_ONLY, of Linux 6.2. libfuse's function for it has other parameters from 3.15 on.
static inline void atoll_fuse_expire_entry(struct fuse_session *session, uint64_t parent, const uint8_t *name, size_t length) {
    struct { uint32_t size; int32_t code; uint64_t unique, parent; uint32_t length, flags; } head = {0, 3, 0, parent, (uint32_t)length, 1};
    head.size = (uint32_t)(sizeof head + length + 1);
    struct iovec parts[] = {{&head, sizeof head}, {(void *)name, length}, {(void *)"", 1}};
    // ENOENT if the kernel no longer has the name.
    (void)!writev(fuse_session_fd(session), parts, 3);
}

// Whether a WRITE comes through a descriptor with O_APPEND.
static inline int atoll_fuse_appends(const struct fuse_file_info *info) { return !info->writepage && (info->flags & O_APPEND) != 0; }

static inline int atoll_fuse_is_writeback(const struct fuse_file_info *info) { return info->writepage; }
static inline int atoll_fuse_is_direct(const struct fuse_file_info *info) { return (info->flags & __O_DIRECT) != 0; }

static inline uint64_t atoll_fuse_device(uint32_t major_number, uint32_t minor_number) {
    return makedev(major_number, minor_number);
}
static inline uint32_t atoll_fuse_major(uint64_t device) { return major(device); }
static inline uint32_t atoll_fuse_minor(uint64_t device) { return minor(device); }

// Takes a mount away: at once though it is in use, or not at all where it is.
static inline int atoll_fuse_unmount(const char *path, int lazily, int force) {
    return umount2(path, (lazily ? MNT_DETACH : 0) | (force ? MNT_FORCE : 0));
}

// Names the calling thread (PR_SET_NAME).
static inline void atoll_name_thread(const char *name) { syscall(SYS_prctl, 15, name, 0, 0, 0); }

// Opens the root of a private instance of the FUSE control file system, by fsopen(2), fsconfig(2) and fsmount(2); -1 if that fails.
static inline int atoll_open_fuse_control(void) {
    const long fsopen_call = 430, fsconfig_call = 431, fsmount_call = 432, close_on_exec = 1, create = 6;
    int context = (int)syscall(fsopen_call, "fusectl", close_on_exec);
    if (context < 0) return -1;
    int root = syscall(fsconfig_call, context, create, 0L, 0L, 0L) == 0 ? (int)syscall(fsmount_call, context, close_on_exec, 0L) : -1;
    close(context);
    return root;
}

static inline int atoll_is_on_fuse(const char *path) {
    struct statfs found;
    return statfs(path, &found) == 0 && found.f_type == 0x65735546;
}

static inline int atoll_is_on_overlay(const char *path) {
    struct statfs found;
    return statfs(path, &found) == 0 && found.f_type == 0x794c7630;
}

// In Swift, the structure of the same name hides flock(2).
static inline int atoll_try_flock(int file, int operation) { return flock(file, operation | LOCK_NB); }

// `link` is a descriptor's entry in /proc.
static inline int atoll_link_descriptor(const char *link, const char *name) {
    return linkat(AT_FDCWD, link, AT_FDCWD, name, AT_SYMLINK_FOLLOW);
}

static inline int atoll_thread_id(void) { return (int)syscall(SYS_gettid); }

// Gives the calling thread a descriptor table of its own, and closes everything in it. Returns -1 if that fails.
static inline int atoll_drop_descriptors(void) {
    const long close_range = 436, unshare_flag = 2, clone_files = 0x400;
    if (syscall(close_range, 0, ~0U, unshare_flag) == 0) return 0;
    if (syscall(SYS_unshare, clone_files) != 0) return -1;
    for (long file = sysconf(_SC_OPEN_MAX) - 1; file >= 0; file--) close((int)file);
    return 0;
}

// The size that the kernel has cached for a path, by statx(2) with AT_STATX_DONT_SYNC and AT_SYMLINK_NOFOLLOW; -1 if that fails.
static inline int64_t atoll_cached_size(const char *path) {
    uint64_t status[32];
    return syscall(SYS_statx, AT_FDCWD, path, 0x4000 | 0x100, 0x200, status) == 0 ? (int64_t)status[5] : -1;
}
