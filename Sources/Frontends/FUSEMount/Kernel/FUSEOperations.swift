import CFuse
import FileAPI
import FileService
import Glibc
import NIOCore
import Primitives
import Synchronization

/// The table of libfuse's callbacks. Each copies what the kernel lent it for the call, and hands the rest to a task.
enum FUSEOperations {
    static func bytes(_ text: UnsafePointer<CChar>?) -> [UInt8] {
        guard let text else { return [] }
        return Array(UnsafeRawBufferPointer(start: text, count: strlen(text)))
    }

    static func table() -> fuse_lowlevel_ops {
        var table = fuse_lowlevel_ops()
        table.`init` = { data, connection in FUSEOperations.agree(connection, Unmanaged.fromOpaque(data!).takeUnretainedValue()) }
        addNames(&table)
        addAttributes(&table)
        addFiles(&table)
        addDirectories(&table)
        addLocks(&table)
        return table
    }

    /// What the kernel may do by itself. Set-id bits it takes away with a SETATTR, since the session may be root's, to
    /// whom the file system leaves them; O_TRUNC comes as a SETATTR too. Directories it reads with attributes always: of its own accord
    /// it does so for the first page, and behind that once it has looked names up one by one (`fuse_use_readdirplus` in fs/fuse/readdir.c).
    private static func agree(_ connection: UnsafeMutablePointer<fuse_conn_info>?, _ session: FUSESession) {
        guard let connection else { return }
        let unwanted = [
            FUSE_CAP_HANDLE_KILLPRIV, FUSE_CAP_ATOMIC_O_TRUNC, FUSE_CAP_SPLICE_READ, FUSE_CAP_SPLICE_WRITE, FUSE_CAP_SPLICE_MOVE,
            FUSE_CAP_WRITEBACK_CACHE, FUSE_CAP_READDIRPLUS_AUTO,
        ]
        for flag in unwanted { connection.pointee.want &= ~UInt32(flag) }
        // The kernel would drop a file's pages whenever its own writes have changed the time or the size. A volume's files change in no
        // other way between reloads.
        if session.options.kind == .volume {
            connection.pointee.want &= ~UInt32(FUSE_CAP_AUTO_INVAL_DATA)
            connection.pointee.want |= UInt32(FUSE_CAP_EXPLICIT_INVAL_DATA) & connection.pointee.capable
        }
        // The parts of a long direct write must arrive in order, so that a refused one leaves no gap.
        if !session.options.readOnly || session.options.kind == .nfs { connection.pointee.want &= ~UInt32(FUSE_CAP_ASYNC_DIO) }
        // The kernel checks access control lists, and leaves to the file system what a new entry has of its directory's, and the umask
        // with that (libfuse, FUSE_CAP_POSIX_ACL and FUSE_CAP_DONT_MASK).
        let wanted = FUSESession.knowsAllUsers ? [FUSE_CAP_POSIX_ACL, FUSE_CAP_DONT_MASK] : [FUSE_CAP_DONT_MASK]
        for flag in wanted { connection.pointee.want |= UInt32(flag) & connection.pointee.capable }
        if session.shortcuts.keepsListings { connection.pointee.want |= UInt32(FUSE_CAP_CACHE_SYMLINKS) & connection.pointee.capable }
        let locks = UInt32(FUSE_CAP_POSIX_LOCKS | FUSE_CAP_FLOCK_LOCKS)
        session.receivesLocks.store(connection.pointee.capable & locks == locks, ordering: .relaxed)
        if session.shortcuts.skipsOpens, connection.pointee.capable & UInt32(FUSE_CAP_NO_OPEN_SUPPORT) != 0 {
            connection.pointee.want &= ~locks
            session.skipsOpens.store(true, ordering: .relaxed)
        }
        session.files.nameExpiry.isSupportedByKernel.store(connection.pointee.proto_minor >= 38, ordering: .relaxed)
        session.isAnsweringInit.store(true, ordering: .relaxed)
        connection.pointee.max_write = 1 << 20
        connection.pointee.max_readahead = UInt32(session.options.kernelReadahead)
        // RELEASE is a background request. One that waited in the kernel could be overtaken by later changes and their commit.
        connection.pointee.max_background = 1_024
        connection.pointee.congestion_threshold = 48
        connection.pointee.time_gran = 1
    }

    // MARK: Names

    private static func addNames(_ table: inout fuse_lowlevel_ops) {
        table.lookup = { request, parent, name in
            if FUSESession.of(request!).answerProbe(request!, attributesOf: nil) { return }
            let name = FUSEOperations.bytes(name)
            FUSESession.of(request!).carryOut(request!, .init(.lookup, UInt64(parent), name)) { asked throws(FileFailure) in
                let moment = asked.session.files.inodes.tick()
                do throws(FileFailure) {
                    let entry = try await asked.session.files.names.lookup(UInt64(parent), name, thread: asked.thread)
                    await asked.session.files.kernel.invalidateOutgrownPages(entry.number)
                    asked.reply(entry)
                } catch {
                    guard error.code == .notFound,
                        let seconds = asked.session.files.policy.cacheMissing(Place(parent: UInt64(parent), name: name), asked: moment)
                    else { throw error }
                    asked.reply(missingFor: seconds)
                }
            }
        }
        table.forget = { request, number, count in
            FUSESession.of(request!).files.inodes.with { $0.forget(UInt64(number), count) }
            fuse_reply_none(request)
        }
        table.forget_multi = { request, count, list in
            let files = FUSESession.of(request!).files
            files.inodes.with { for index in 0..<count { $0.forget(UInt64(list![index].ino), list![index].nlookup) } }
            fuse_reply_none(request)
        }
        table.mkdir = { request, parent, name, mode in
            let name = FUSEOperations.bytes(name)
            FUSESession.of(request!).carryOut(request!, .init(.mkdir, UInt64(parent), name)) { asked throws(FileFailure) in
                let made = try await asked.session.files.names.make(
                    Place(parent: UInt64(parent), name: name), .directory, mode: mode, by: asked.caller)
                await asked.didChangeNames(in: UInt64(parent))
                asked.reply(made.entry)
            }
        }
        table.mknod = { request, parent, name, mode, device in
            let name = FUSEOperations.bytes(name)
            let place = UInt64(atoll_fuse_major(UInt64(device))) << 32 | UInt64(atoll_fuse_minor(UInt64(device)))
            FUSESession.of(request!).carryOut(request!, .init(.mknod, UInt64(parent), name)) { asked throws(FileFailure) in
                let entry = try await asked.session.files.names.makeNode(
                    Place(parent: UInt64(parent), name: name), mode: mode, device: place, by: asked.caller)
                await asked.didChangeNames(in: UInt64(parent))
                asked.reply(entry)
            }
        }
        table.symlink = { request, target, parent, name in
            let (target, name) = (FUSEOperations.bytes(target), FUSEOperations.bytes(name))
            FUSESession.of(request!).carryOut(request!, .init(.symlink, UInt64(parent), name)) { asked throws(FileFailure) in
                let made = try await asked.session.files.names.make(
                    Place(parent: UInt64(parent), name: name), .symlink(target: target), mode: 0o777, by: asked.caller)
                await asked.didChangeNames(in: UInt64(parent))
                asked.reply(made.entry)
            }
        }
        table.link = { request, number, parent, name in
            let name = FUSEOperations.bytes(name)
            let source = FUSESession.of(request!).files.inodes.words(RequestSubject(.link, UInt64(number)))
            let subject = RequestSubject(.link, UInt64(parent), name, detail: .links(source))
            FUSESession.of(request!).carryOut(request!, subject) { asked throws(FileFailure) in
                let entry = try await asked.session.files.names.link(
                    UInt64(number), as: Place(parent: UInt64(parent), name: name), thread: asked.thread)
                await asked.didChangeNames(in: UInt64(parent))
                await asked.session.files.kernel.invalidateOutgrownPages(entry.number)
                asked.reply(entry)
            }
        }
        table.unlink = { request, parent, name in FUSEOperations.remove(.unlink, request!, UInt64(parent), FUSEOperations.bytes(name)) }
        table.rmdir = { request, parent, name in FUSEOperations.remove(.rmdir, request!, UInt64(parent), FUSEOperations.bytes(name)) }
        table.rename = { request, parent, name, newParent, newName, flags in
            let from = Place(parent: UInt64(parent), name: FUSEOperations.bytes(name))
            let to = Place(parent: UInt64(newParent), name: FUSEOperations.bytes(newName))
            FUSESession.of(request!).carryOut(request!, .init(.rename, UInt64(parent), from.name, detail: .to(to))) {
                asked throws(FileFailure) in
                try await asked.session.files.names.rename(from, to: to, flags: flags)
                await asked.didChangeNames(in: from.parent)
                if to.parent != from.parent { await asked.didChangeNames(in: to.parent) }
                asked.done()
            }
        }
        table.readlink = { request, number in
            FUSESession.of(request!).carryOut(request!, .init(.readlink, UInt64(number))) { asked throws(FileFailure) in
                asked.reply(link: try await asked.session.files.names.readLink(UInt64(number)))
            }
        }
    }

    private static func remove(_ name: RequestName, _ request: fuse_req_t, _ parent: UInt64, _ entry: [UInt8]) {
        FUSESession.of(request).carryOut(request, .init(name, parent, entry)) { asked throws(FileFailure) in
            try await asked.session.files.names.remove(Place(parent: parent, name: entry))
            await asked.didChangeNames(in: parent)
            asked.done()
        }
    }

    // MARK: Attributes

    private static func addAttributes(_ table: inout fuse_lowlevel_ops) {
        table.getattr = { request, number, _ in
            if FUSESession.of(request!).answerProbe(request!, attributesOf: UInt64(number)) { return }
            FUSESession.of(request!).carryOut(request!, .init(.getattr, UInt64(number))) { asked throws(FileFailure) in
                let entry = try await asked.session.files.attributes.recentStatus(UInt64(number))
                await asked.session.files.kernel.invalidateOutgrownPages(UInt64(number))
                if entry.attributes.type == .directory {
                    await asked.session.files.nameExpiry.wait(for: entry.number, thread: asked.thread)
                }
                asked.reply(entry.attributes, for: asked.session.files.attributeSeconds(of: entry))
            }
        }
        table.setattr = { request, number, status, valid, _ in
            let changes = FUSEOperations.changes(status!.pointee, UInt32(bitPattern: valid))
            let subject = RequestSubject(.setattr, UInt64(number), detail: changes.size == nil ? .none : .resizes)
            FUSESession.of(request!).carryOut(request!, subject) { asked throws(FileFailure) in
                let files = asked.session.files
                let changed = try await files.attributes.change(UInt64(number), changes, isExempt: asked.isRootOrMember)
                if changes.size == nil { await files.kernel.invalidateOutgrownPages(UInt64(number)) }
                asked.reply(changed.attributes, for: files.attributeSeconds(of: changed))
            }
        }
        table.statfs = { request, number in
            FUSESession.of(request!).carryOut(request!, .init(.statfs, UInt64(number))) { asked throws(FileFailure) in
                // For an absolute path, umount(8) would take the type "fuse" from the reply, and miss the helper that waits for the commit.
                // Without one it reads the mount table (`lookup_umount_fs_by_statfs` in libmount).
                guard RequestLog.name(of: asked.thread) != "umount" else { throw .refused(.notSupported, "statfs", "the caller is umount") }
                asked.reply(try await asked.session.files.attributes.statistics())
            }
        }
        table.getxattr = { request, number, name, room in
            let name = FUSEOperations.bytes(name)
            // The kernel asks for security labels before every write. `ls -l` queries the SELinux label of each file, until it learns
            // that the file system supports none.
            if name.starts(with: "security.".utf8) {
                FUSESession.of(request!).files.pages.didRequestSecurityLabel(
                    of: UInt64(number), thread: fuse_req_ctx(request)?.pointee.pid ?? 0)
                fuse_reply_err(request, name.elementsEqual("security.selinux".utf8) ? EOPNOTSUPP : ENODATA)
                return
            }
            // And for lists whenever somebody else than the owner comes by.
            if FUSESession.of(request!).files.xattrs.isMissingACL(UInt64(number), name) {
                fuse_reply_err(request, ENODATA)
                return
            }
            if UInt64(number) == NodeTable.root, let call = MountControl.Call(name) {
                return FUSESession.of(request!).answer(request!, call, room: room)
            }
            if case let fills = name.elementsEqual(MountControl.cacheAttribute.utf8),
                fills || name.elementsEqual(MountControl.cachedAttribute.utf8)
            {
                return FUSESession.of(request!).cacheFile(request!, UInt64(number), fills: fills, room: room)
            }
            if let (report, names) = MountReport.asked(name) {
                return FUSESession.of(request!).answer(request!, report, UInt64(number), names, room: room)
            }
            FUSESession.of(request!).carryOut(request!, .init(.getxattr, UInt64(number))) { asked throws(FileFailure) in
                asked.reply(attribute: try await asked.session.files.xattrs.get(UInt64(number), name), room: room)
            }
        }
        table.setxattr = { request, number, name, value, size, flags in
            let name = FUSEOperations.bytes(name)
            let value = Array(UnsafeRawBufferPointer(start: value, count: size))
            // The kernel has checked that the caller may write the root directory.
            if UInt64(number) == NodeTable.root, case .request(let id, [])? = MountControl.Call(name) {
                fuse_reply_err(request, FUSESession.of(request!).control.submit(id, value) ? 0 : EOPNOTSUPP)
                return
            }
            FUSESession.of(request!).carryOut(request!, .init(.setxattr, UInt64(number))) { asked throws(FileFailure) in
                if name == AccessControlList.accessName {
                    try await asked.session.files.attributes.dropSetGroupID(UInt64(number), unless: asked.isRootOrMember)
                }
                try await asked.session.files.xattrs.set(UInt64(number), name, value, flags: flags)
                if name == AccessControlList.accessName { try await asked.session.files.attributes.storeGroup(UInt64(number)) }
                asked.done()
            }
        }
        table.listxattr = { request, number, room in
            FUSESession.of(request!).carryOut(request!, .init(.listxattr, UInt64(number))) { asked throws(FileFailure) in
                let names = try await asked.session.files.xattrs.list(UInt64(number))
                asked.reply(attribute: Array(names.map { $0 + [0] }.joined()), room: room)
            }
        }
        table.removexattr = { request, number, name in
            let name = FUSEOperations.bytes(name)
            FUSESession.of(request!).carryOut(request!, .init(.removexattr, UInt64(number))) { asked throws(FileFailure) in
                try await asked.session.files.xattrs.remove(UInt64(number), name)
                asked.done()
            }
        }
    }

    private static func changes(_ status: stat, _ valid: UInt32) -> AttributeChanges {
        func has(_ flag: Int32) -> Bool { valid & UInt32(flag) != 0 }
        var changes = AttributeChanges()
        if has(FUSE_SET_ATTR_MODE) { changes.mode = status.st_mode & 0o7777 }
        if has(FUSE_SET_ATTR_UID) { changes.owner = status.st_uid }
        if has(FUSE_SET_ATTR_GID) { changes.group = status.st_gid }
        if has(FUSE_SET_ATTR_SIZE) { changes.size = UInt64(max(0, status.st_size)) }
        if has(FUSE_SET_ATTR_ATIME) { changes.accessed = has(FUSE_SET_ATTR_ATIME_NOW) ? .civil : WallTime(status.st_atim) }
        if has(FUSE_SET_ATTR_MTIME) { changes.modified = has(FUSE_SET_ATTR_MTIME_NOW) ? .civil : WallTime(status.st_mtim) }
        return changes
    }

    // MARK: Directories

    private static func addDirectories(_ table: inout fuse_lowlevel_ops) {
        table.opendir = { request, number, info in
            // opendir(3) passes this flag. Programs also open directories that they never list.
            let willList = info!.pointee.flags & O_NONBLOCK != 0
            FUSESession.of(request!).carryOut(request!, .init(.opendir, UInt64(number))) { asked throws(FileFailure) in
                try await asked.session.files.policy.checkPath(to: UInt64(number))
                let files = asked.session.files
                let first = willList ? try await files.directories.expireMissingNames(in: UInt64(number), files.kernel) : nil
                asked.reply(directory: try files.directories.open(UInt64(number), first: first))
            }
        }
        table.readdir = { request, number, room, offset, info in
            FUSEOperations.list(request!, number, room, offset, info!.pointee.fh, withAttributes: false)
        }
        table.readdirplus = { request, number, room, offset, info in
            FUSEOperations.list(request!, number, room, offset, info!.pointee.fh, withAttributes: true)
        }
        table.releasedir = { request, _, info in
            FUSESession.of(request!).files.directories.release(info!.pointee.fh)
            fuse_reply_err(request, 0)
        }
        // `sync MOUNTPOINT` calls fsync(2) on the mount's own directory, which commits. SQLite calls fdatasync(2), which need not.
        table.fsyncdir = { request, number, onlyData, _ in
            let subject = RequestSubject(.fsyncdir, UInt64(number), detail: onlyData == 0 ? .none : .onlyData)
            FUSESession.of(request!).carryOut(request!, subject) { asked throws(FileFailure) in
                let files = asked.session.files
                if onlyData == 0, asked.session.isMountRoot(UInt64(number), for: asked.thread) {
                    _ = try await files.commits.flushAndPublish(CommitOptions(message: "sync"))
                } else {
                    try await files.opens.synchronizeNames()
                }
                asked.done()
            }
        }
    }

    private static func list(
        _ request: fuse_req_t, _ number: fuse_ino_t, _ room: Int, _ offset: Int, _ handle: UInt64, withAttributes: Bool
    ) {
        FUSESession.of(request).carryOut(request, .init(.readdir, UInt64(number))) { asked throws(FileFailure) in
            let items = try await asked.session.files.directories.entries(handle, after: UInt64(UInt(bitPattern: offset)))
            asked.reply(items, parent: UInt64(number), room: room, withAttributes: withAttributes)
        }
    }
}

extension FUSERequest {
    /// Call before the reply to a change of names in this directory.
    func didChangeNames(in directory: UInt64) async { await session.files.nameExpiry.didChange(directory, by: thread) }
}
