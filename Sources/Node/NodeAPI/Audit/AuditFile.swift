import Glibc

/// Appends lines to the audit log. It opens the path for every line, so logrotate needs no signal.
struct AuditFile: Sendable {
    struct Failure: Error {
        let cause = String(cString: strerror(errno))
    }

    let path: String
    /// The node's own file is rotated at `bytes`, and `kept` older files stay. Nil for a file that the operator manages.
    let rotation: (bytes: Int, kept: Int)?

    /// With `isDurable`, the line survives a power failure. An empty line only checks that the file can be opened.
    func append(_ line: [UInt8], isDurable: Bool) throws(Failure) {
        try rotateIfFull()
        // Without O_NONBLOCK, opening a FIFO would wait for a reader.
        let file = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK, 0o600)
        guard file >= 0 else { throw Failure() }
        defer { close(file) }
        var status = stat()
        guard fstat(file, &status) == 0 else { throw Failure() }
        let isRegular = status.st_mode & S_IFMT == S_IFREG
        var done = 0
        while done < line.count {
            let count = line.withUnsafeBytes { write(file, $0.baseAddress! + done, line.count - done) }
            if count > 0 { done += count }
            guard count <= 0, errno != EINTR else { continue }
            let failure = Failure()
            // A partial line would corrupt the next one.
            if isRegular, done > 0 { _ = ftruncate(file, status.st_size) }
            throw failure
        }
        guard !isDurable || !isRegular || fdatasync(file) == 0 else { throw Failure() }
    }

    private func rotateIfFull() throws(Failure) {
        guard let rotation else { return }
        var status = stat()
        guard stat(path, &status) == 0 else {
            mkdir(String(path[..<(path.lastIndex(of: "/") ?? path.startIndex)]), 0o700)
            return
        }
        guard status.st_size >= rotation.bytes else { return }
        for number in (1...rotation.kept).reversed() {
            guard rename(number == 1 ? path : "\(path).\(number - 1)", "\(path).\(number)") == 0 || errno == ENOENT else { throw Failure() }
        }
    }
}
