import Primitives
import Testing

@testable import FileAPI
@testable import FileServer

@Suite struct WriteWindowTests {
    private func size(after milliseconds: [Int]) -> Int {
        var window = WriteWindow()
        for time in milliseconds { window.didWrite(in: .milliseconds(time)) }
        return window.size
    }

    @Test func itGrowsOnlyWhileARemoteLeaderAnswersPromptly() {
        let prompt = Array(repeating: 160, count: 30)
        #expect(size(after: prompt) == WriteWindow.widest)
        #expect(size(after: Array(repeating: 2, count: 30)) == NFSWindows.writesInFlight)
        #expect(size(after: Array(repeating: 1_500, count: 30)) == NFSWindows.writesInFlight)
        #expect(size(after: [160, 160, 700, 700, 700]) == 4)
        #expect(size(after: prompt + [3_000]) == WriteWindow.widest / 2)
    }

    @Test func theLeaderCanAlwaysRestoreTheOrder() {
        var handle = NFSHandle(id: HandleID(1), path: .root, mode: .write, inode: .root, size: 0)
        for _ in 0..<30 { handle.window.didWrite(in: .milliseconds(160)) }
        handle.underWay = ([0, 15, 16] as [UInt64]).map { WriteUnderWay(payload: BufferID($0), range: $0 << 20..<($0 + 1) << 20) }
        handle.writes = 3
        #expect(handle.writeLimit(for: BufferID(15)) == WriteWindow.afterCommit)
        handle.writes = 17
        #expect(handle.writeLimit(for: BufferID(15)) == WriteWindow.widest)
        #expect(handle.writeLimit(for: BufferID(16)) == NFSWindows.writesInFlight)
    }
}
