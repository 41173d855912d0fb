import Foundation

/// The system calls that return a file's content.
enum ReadMethod: String, CaseIterable, Sendable {
    case read, pread, mmap, sendfile, splice
    case copyFileRange = "copy_file_range"
    case direct = "O_DIRECT"
}

/// A shared, read-only mapping that is longer than any file, so that it needs no `stat`.
final class HostMapping {
    static let length = StampedContent.sizeMax + (1 << 20)

    let path: String
    let address: UnsafeMutableRawPointer

    init(_ file: HostFile) throws {
        path = file.path
        guard let mapped = mmap(nil, Self.length, PROT_READ, MAP_SHARED, file.descriptor, 0), mapped != MAP_FAILED else {
            throw SystemCallFailure(call: "mmap", path: file.path, code: errno)
        }
        address = mapped
    }

    deinit { munmap(address, Self.length) }
}

/// Reads whole files by every method, without a `stat`. It belongs to one thread, and a result is valid until its next read.
final class HostReader {
    private static let pageSize = Int(getpagesize())
    private static let step = 128 << 10

    private let run: ScenarioRun
    private let buffer = UnsafeMutableRawPointer.allocate(byteCount: HostMapping.length + HostReader.step, alignment: HostReader.pageSize)
    /// The destination of `sendfile`, and of copies from mappings.
    private let memory: Int32
    private let pipe: (read: Int32, write: Int32)
    private let copy: HostFile?
    private let methods: [ReadMethod]

    /// `copy_file_range` needs a destination on a FUSE mount, which is created in `copyDirectory`. Without one it is not used.
    init(_ run: ScenarioRun, copyingTo copyDirectory: String? = nil) throws {
        self.run = run
        copy = try copyDirectory.map { try HostFile("\($0)/\(run.uniqueName("copy"))", O_RDWR | O_CREAT) }
        methods = ReadMethod.allCases.filter { $0 != .copyFileRange || copyDirectory != nil }
        memory = try SystemCallFailure.require("memfd_create", "a buffer") { GNUCalls.memfdCreate("reader", GNUCalls.memfdCloseOnExec) }
        pipe = try GNUCalls.pipe()
    }

    deinit {
        buffer.deallocate()
        for descriptor in [memory, pipe.read, pipe.write] { close(descriptor) }
    }

    /// `copy_file_range` also writes, which is slow, so it is drawn less often than the others.
    func method(_ random: inout HostRandom) -> ReadMethod {
        let method = random.pick(methods)
        return method == .copyFileRange && !random.oneIn(8) ? random.pick(methods) : method
    }

    // MARK: Checks

    func expect(_ content: StampedContent, in file: HostFile, by method: ReadMethod) throws {
        try compare(read(file, by: method), with: content, "\(file.path): \(method.rawValue)")
    }

    func expect(_ content: StampedContent, in mapping: HostMapping) throws {
        try compare(read(mapping), with: content, "\(mapping.path): a mapping that was kept")
    }

    func expectSize(of content: StampedContent, in file: HostFile) throws {
        let size = try file.size()
        guard size == content.size else { throw MountViolation("\(file.path): fstat returned \(size) bytes for \(content)") }
        run.count()
    }

    /// Reads by every method in random order. `fstat` comes last, because it can refresh the kernel's size.
    func expectByAllMethods(_ content: StampedContent, in file: HostFile, _ random: inout HostRandom) throws {
        for method in methods.shuffled(using: &random) { try expect(content, in: file, by: method) }
        try expectSize(of: content, in: file)
    }

    func expectByAllMethods(_ content: StampedContent, at path: String, _ random: inout HostRandom) throws {
        try expectByAllMethods(content, in: HostFile(path), &random)
    }

    /// Requires a file to be a prefix of `content` with a length in `sizes`, and returns that length.
    @discardableResult
    func expectPrefix(of content: StampedContent, sizes: ClosedRange<Int>, in file: HostFile) throws -> Int {
        let data = try read(file, by: .pread)
        if let difference = content.difference(from: data, sizes: sizes) { throw MountViolation("\(file.path): \(difference)") }
        run.count()
        return data.count
    }

    private func compare(_ data: UnsafeRawBufferPointer, with content: StampedContent, _ source: @autoclosure () -> String) throws {
        if let difference = content.difference(from: data) { throw MountViolation("\(source()): \(difference)") }
        run.count()
    }

    // MARK: Reads

    func read(_ file: HostFile, by method: ReadMethod) throws -> UnsafeRawBufferPointer {
        let (source, step) = (file.descriptor, Self.step)
        func untilEnd(_ transfer: (Int) throws -> Int) rethrows -> UnsafeRawBufferPointer {
            var count = 0
            while count < HostMapping.length, case let part = try transfer(count), part > 0 { count += part }
            return UnsafeRawBufferPointer(start: buffer, count: count)
        }
        func call(_ body: () -> Int) throws -> Int { try file.require(method.rawValue, body) }
        switch method {
        case .read:
            _ = try call { lseek(source, 0, SEEK_SET) }
            return try untilEnd { offset in try call { Foundation.read(source, buffer + offset, step) } }
        case .pread:
            return try untilEnd { offset in try call { pread(source, buffer + offset, step, offset) } }
        case .direct:
            let flags = try file.require("fcntl") { fcntl(source, F_GETFL) }
            try file.require("fcntl") { fcntl(source, F_SETFL, flags | GNUCalls.direct) }
            defer { _ = fcntl(source, F_SETFL, flags & ~GNUCalls.direct) }
            return try untilEnd { offset in try call { pread(source, buffer + offset, step, offset) } }
        case .mmap:
            return try read(HostMapping(file))
        case .sendfile:
            lseek(memory, 0, SEEK_SET)
            var position = 0
            return try fetch(untilEnd { _ in try call { sendfile(memory, source, &position, step) } }.count, from: memory, file.path)
        case .splice:
            var position = 0
            return try untilEnd { offset in
                let count = try call { GNUCalls.splice(source, &position, pipe.write, nil, step, 0) }
                return count == 0 ? 0 : try call { Foundation.read(pipe.read, buffer + offset, count) }
            }
        case .copyFileRange:
            guard let copy else { preconditionFailure("copy_file_range needs a destination") }
            var (from, to) = (0, 0)
            let copied = try untilEnd { _ in try call { GNUCalls.copyFileRange(source, &from, copy.descriptor, &to, 1 << 20, 0) } }
            return try fetch(copied.count, from: copy.descriptor, copy.path)
        }
    }

    /// Returns the bytes before the first page that faults. The kernel copies them, so a fault ends the copy and raises no SIGBUS.
    func read(_ mapping: HostMapping) throws -> UnsafeRawBufferPointer {
        var count = 0
        while count < HostMapping.length {
            let part = pwrite(memory, mapping.address + count, HostMapping.length - count, count)
            if part < 0, errno != EFAULT { throw SystemCallFailure(call: "copying a mapping", path: mapping.path, code: errno) }
            guard part > 0 else { break }
            count += part
        }
        let pages = try fetch(count, from: memory, mapping.path)
        // The last page is padded with zeros, and content has none. Zeros before other bytes stay in the result.
        let lastPage = max(0, count - Self.pageSize)
        guard let zero = memchr(buffer + lastPage, 0, count - lastPage), zero - buffer > lastPage else { return pages }
        let isPadding = memcmp(zero, zero + 1, count - (zero - buffer) - 1) == 0
        return isPadding ? UnsafeRawBufferPointer(start: buffer, count: zero - buffer) : pages
    }

    /// Reads `range`, or the part of it before the end of the file.
    func read(_ file: HostFile, _ range: Range<Int>) throws -> UnsafeRawBufferPointer {
        try fetch(range.count, from: file.descriptor, at: range.lowerBound, file.path)
    }

    private func fetch(_ count: Int, from descriptor: Int32, at offset: Int = 0, _ path: String) throws -> UnsafeRawBufferPointer {
        var done = 0
        while done < count {
            let part = try SystemCallFailure.require("pread", path) { pread(descriptor, buffer + done, count - done, offset + done) }
            guard part > 0 else { break }
            done += part
        }
        return UnsafeRawBufferPointer(start: buffer, count: done)
    }
}
