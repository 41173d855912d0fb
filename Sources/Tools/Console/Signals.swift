import Foundation
import Synchronization

/// Signals that are heard instead of ending the process: the first of a kind is told to whoever asked for it, on a
/// thread of its own; a second one ends the process as signals do. What comes within half a second counts as the same one: timeout(1)
/// sends its signal twice, to the command and to the group in which that is. Heard from the moment that `watch` returns: the sources of
/// Dispatch are not, since the signal must be ignored until the source is in place, some time after `resume`, and is lost
/// until then; and since they read signals from a descriptor, they may take the one by which a program ends itself.
package enum Signals {
    package typealias Listener = @Sendable (Int32) -> Void

    private static let listeners = Mutex<[Int32: [Listener]]>([:])
    /// The end of a pipe into which the handler writes. A plain number: nothing else is safe there.
    nonisolated(unsafe) private static var writer: Int32 = -1
    /// When the first of each kind came, in milliseconds of the monotonic clock; 0 before.
    nonisolated(unsafe) private static let heard = UnsafeMutablePointer<Int64>.allocate(capacity: 65)
    /// Made with the first use, and there for as long as the process.
    private static let reader: Int32 = {
        heard.initialize(repeating: 0, count: 65)
        var ends: [Int32] = [-1, -1]
        guard pipe(&ends) == 0 else { return -1 }
        for end in ends { _ = fcntl(end, F_SETFD, FD_CLOEXEC) }
        _ = fcntl(ends[1], F_SETFL, O_NONBLOCK)
        writer = ends[1]
        let reader = ends[0]
        let thread = Thread { read(reader) }
        thread.stackSize = 512 << 10
        thread.start()
        return reader
    }()

    /// From here on. Where there are no descriptors left, signals end the process as ever.
    package static func watch(_ numbers: [Int32], _ listener: @escaping Listener) {
        guard reader >= 0 else { return }
        listeners.withLock { listeners in for number in numbers { listeners[number, default: []].append(listener) } }
        for number in numbers {
            var action = sigaction()
            action.__sigaction_handler = .init(sa_handler: { number in
                let saved = errno
                var time = timespec()
                clock_gettime(CLOCK_MONOTONIC, &time)
                let now = Int64(time.tv_sec) * 1_000 + Int64(time.tv_nsec) / 1_000_000
                if Signals.heard[Int(number)] == 0 {
                    Signals.heard[Int(number)] = max(1, now)
                    var byte = UInt8(truncatingIfNeeded: number)
                    _ = write(Signals.writer, &byte, 1)
                } else if now - Signals.heard[Int(number)] > 500 {
                    // It waits until this handler is left, and ends the process then.
                    signal(number, SIG_DFL)
                    raise(number)
                }
                errno = saved
            })
            action.sa_flags = Int32(SA_RESTART)
            sigaction(number, &action, nil)
        }
    }

    private static func read(_ descriptor: Int32) {
        // Who started this program may have blocked them: here at least they are taken.
        unblock([SIGINT, SIGTERM, SIGHUP])
        var byte: UInt8 = 0
        while true {
            let count = Foundation.read(descriptor, &byte, 1)
            if count == 0 || count < 0 && errno != EINTR { return }
            guard count == 1 else { continue }
            let number = Int32(byte)
            for listener in listeners.withLock({ $0[number] ?? [] }) { listener(number) }
        }
    }

    private static func unblock(_ numbers: [Int32]) {
        var set = sigset_t()
        sigemptyset(&set)
        for number in numbers { sigaddset(&set, number) }
        pthread_sigmask(SIG_UNBLOCK, &set, nil)
    }

    /// Ends the process by this signal, as its parent shall see.
    package static func end(by number: Int32) -> Never {
        signal(number, SIG_DFL)
        unblock([number])
        // To this thread: nobody else can take it.
        raise(number)
        while true { pause() }
    }
}
