import Console
import Experiments
import Foundation

/// A program that looks at a file again and again while others write it. Its replies race with theirs; what it sees is not checked.
enum BackgroundReader: Sendable {
    /// As `ls`: the kernel gets the attributes of every entry.
    case lister
    /// As `stat`.
    case poller
    /// As `tail -f`, with the file open for a while each time.
    case follower

    /// Blocks until `stop` is set.
    func run(on name: String, in directory: String, until stop: StopFlag) {
        let path = directory + "/" + name
        while (try? stop.check()) != nil {
            switch self {
            case .lister: _ = try? LocalFiles.names(directory, "check mount")
            case .poller:
                var status = stat()
                _ = stat(path, &status)
                usleep(200)
            case .follower: Self.follow(path)
            }
        }
    }

    private static func follow(_ path: String) {
        let file = open(path, O_RDONLY | O_CLOEXEC)
        guard file >= 0 else { return }
        defer { close(file) }
        var buffer = [UInt8](repeating: 0, count: 65_536)
        for _ in 0..<50 where Foundation.read(file, &buffer, 65_536) <= 0 { usleep(1_000) }
    }
}
