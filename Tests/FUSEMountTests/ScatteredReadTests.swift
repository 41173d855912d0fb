import Dispatch
import FileAPI
import NIOCore
import Testing

@testable import FUSEMount

@Suite struct ScatteredReadTests {
    /// Reads runs of 8 MiB. Returns the MiB that were prefetched, and those among them that were read in the same run.
    private func load(_ order: [UInt64], limits: Bool = true, latency: Duration = .zero) -> (prefetched: Int, used: Int) {
        var (ahead, scattered, prefetched, used) = (ReadAhead(), ScatteredReads(), 0, 0)
        scattered.didFetch(in: latency)
        for run in order {
            var wanted: Set<UInt64> = []
            for mib in run * 8..<run * 8 + 8 {
                if wanted.contains(mib) { used += 1 }
                let read = (mib << 20)..<((mib + 1) << 20)
                var window = ahead.follow(read)
                if limits { window = scattered.follow(read, window: window) }
                wanted.formUnion((window.lowerBound >> 20)..<(window.upperBound >> 20))
            }
            prefetched += wanted.count
        }
        return (prefetched, used)
    }

    private let shuffled = (1...48).map { UInt64($0 * 19 % 48) }

    @Test func tensorsOutOfOrderAreFetchedAboutOnce() {
        let (limited, plain) = (load(shuffled), load(shuffled, limits: false))
        #expect(plain.prefetched - plain.used == 48 * 8)
        #expect(limited.prefetched - limited.used <= 48 && limited.used >= plain.used)
    }

    @Test func aTensorThatIsCopiedBackwardsIsPrefetched() {
        let piece: UInt64 = 128 << 10
        var (ahead, scattered, wanted, misses) = (ReadAhead(), ScatteredReads(), Set<UInt64>(), 0)
        for index in [5, 2, 3].flatMap({ (run: UInt64) in (run * 64..<run * 64 + 64).reversed() }) {
            if wanted.remove(index) == nil { misses += 1 }
            let read = index * piece..<(index + 1) * piece
            let window = scattered.follow(read, window: ahead.follow(read))
            wanted.formUnion(window.lowerBound / piece..<window.upperBound / piece)
        }
        #expect(misses <= 9 && wanted.count <= 64)
    }

    @Test func aSequentialReaderKeepsItsWindow() { #expect(load(Array(0..<9)) == load(Array(0..<9), limits: false)) }

    @Test func aSlowLinkKeepsItsWindow() {
        #expect(load([2, 9, 5], latency: .milliseconds(150)) == load([2, 9, 5], limits: false))
    }

    /// `kept` must not leave a request behind when another thread evicts its block: later readers would wait for ever.
    @Test func aLookupBesideEvictionsBeginsNoRequest() {
        let (cache, bytes) = (ContentCache(), ByteBuffer(repeating: 1, count: 1 << 20))
        let contents = (0..<70).map { ContentCache.Content(node: $0, state: 0) }
        DispatchQueue.concurrentPerform(iterations: 2) { thread in
            for step in 0..<(thread == 0 ? 700 : 20_000) {
                let content = contents[step % 70]
                if thread == 1 {
                    _ = cache.kept(content, (step % 16) << 16..<(step % 16 + 1) << 16)
                } else if case .missing(let request) = cache.find(content, 0..<1 << 20) {
                    cache.end(request, bytes)
                }
            }
        }
        for content in contents {
            for block in 0..<16 {
                if case .coming = cache.find(content, block << 16..<(block + 1) << 16) { Issue.record("a request was never ended") }
            }
        }
    }
}
