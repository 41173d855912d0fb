import Glibc

/// libfuse, and the program fusermount3 that it starts, tell why they fail on the standard error alone.
enum SpokenCause {
    /// What `body` returns, and the last line that was written there meanwhile, without the name of who said it.
    static func during<Result>(_ body: () -> Result) -> (result: Result, words: String?) {
        var ends: [Int32] = [-1, -1]
        guard pipe(&ends) == 0 else { return (body(), nil) }
        let own = dup(STDERR_FILENO)
        for end in ends + [own] { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
        // Whoever was started meanwhile may hold the pipe open.
        _ = fcntl(ends[0], F_SETFL, O_NONBLOCK)
        dup2(ends[1], STDERR_FILENO)
        let result = body()
        if own >= 0 { dup2(own, STDERR_FILENO) } else { close(STDERR_FILENO) }
        var bytes = [UInt8](repeating: 0, count: 4_096)
        let count = read(ends[0], &bytes, bytes.count)
        for end in ends + [own] { close(end) }
        let line = String(decoding: bytes.prefix(max(0, count)), as: UTF8.self).split(separator: "\n").last
        // `fusermount3: mount failed: Operation not permitted`
        return (result, line.map { line in String(line.split(separator: ": ", maxSplits: 1).last ?? line) })
    }
}
