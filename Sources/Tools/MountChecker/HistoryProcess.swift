import Console
import Foundation
import Simulation

/// What a process of a history is told: a call to carry out below a directory, or (nil) to let go of what it holds open.
struct HistoryOrder: Codable {
    var root: String
    var call: POSIXCall.Kind?
}

/// What it says to that. Content goes as text of four characters for three bytes, which is much faster than a number for each.
struct HistoryReply: Codable {
    private var answer: POSIXAnswer
    private var content: Data?

    init(_ answer: POSIXAnswer) {
        if case .bytes(let bytes) = answer { (self.answer, content) = (.done, Data(bytes)) } else { self.answer = answer }
    }

    var whole: POSIXAnswer { content.map { .bytes(Array($0)) } ?? answer }
}

/// The main loop of a worker process: reads one call per line of JSON and prints one line with its result.
package enum HistoryWorker {
    package static func serve() throws {
        umask(0o022)
        var calls = DirectoryCalls()
        let (encoder, decoder) = (JSONEncoder(), JSONDecoder())
        while let line = readLine() {
            let order = try decoder.decode(HistoryOrder.self, from: Data(line.utf8))
            let answer: POSIXAnswer
            if let call = order.call {
                answer = calls.perform(call, in: order.root)
            } else {
                calls.releaseAll()
                answer = .done
            }
            Terminal.line(String(decoding: try encoder.encode(HistoryReply(answer)), as: UTF8.self))
        }
    }
}

/// Such a process, from the outside. Used by one thread.
final class HistoryProcess {
    private let process = Process()
    private let (input, output) = (Pipe(), Pipe())
    private let (encoder, decoder) = (JSONEncoder(), JSONDecoder())
    private var rest = Data()

    init() throws {
        let program = Executable.path
        process.executableURL = URL(fileURLWithPath: program)
        process.arguments = ["check", "mount-process"]
        process.standardInput = input
        process.standardOutput = output
        try process.run()
    }

    func ask(_ order: HistoryOrder) throws -> POSIXAnswer {
        try input.fileHandleForWriting.write(contentsOf: try encoder.encode(order) + Data([UInt8(ascii: "\n")]))
        while true {
            if let end = rest.firstIndex(of: UInt8(ascii: "\n")) {
                let line = rest[rest.startIndex..<end]
                rest = Data(rest[(end + 1)...])
                return try decoder.decode(HistoryReply.self, from: Data(line)).whole
            }
            let more = output.fileHandleForReading.availableData
            guard !more.isEmpty else { throw CommandFailure("check mount", order.root, "a worker process exited") }
            rest += more
        }
    }

    /// It ends with its input.
    func end() {
        try? input.fileHandleForWriting.close()
        process.waitUntilExit()
    }
}

/// A directory in which several processes carry a history out, one call at a time, each what its client asks.
struct WorkedDirectory: POSIXBackend {
    let root: String
    let processes: [HistoryProcess]
    private(set) var calls = 0
    /// Who has the file open that a slot stands for.
    private var holders: [Int: Int] = [:]
    /// The last call was to take away a directory that holds nothing but files which were removed while they are open: it can not go yet, and POSIX
    /// lets it.
    private var isHeldUp = false
    /// Why nothing more can be asked.
    private(set) var obstacle: (any Error)?

    init(root: String, processes: [HistoryProcess]) {
        self.root = root
        self.processes = processes
    }

    mutating func perform(_ call: POSIXCall) -> POSIXAnswer? {
        var turn = call.client % processes.count
        switch call.kind {
        case .readHeld(let slot), .writeHeld(let slot, _, _, _), .release(let slot): turn = holders[slot] ?? turn
        default: break
        }
        do {
            var answer = try processes[turn].ask(HistoryOrder(root: root, call: call.kind))
            isHeldUp = false
            if answer == .failed(.notEmpty), let names = namesInTheWay(of: call),
                names.allSatisfy({ $0.hasPrefix(DirectoryCalls.hiddenPrefix) })
            {
                isHeldUp = !names.isEmpty
                // They have gone since.
                if names.isEmpty { answer = try processes[turn].ask(HistoryOrder(root: root, call: call.kind)) }
            }
            calls += 1
            if case .hold(_, let slot) = call.kind, answer == .done { holders[slot] = turn }
            return answer
        } catch {
            obstacle = error
            return nil
        }
    }

    func isComparable(_ answer: POSIXAnswer, to call: POSIXCall) -> Bool { !isHeldUp }

    /// What the directory has that a call was to take away.
    private func namesInTheWay(of call: POSIXCall) -> [String]? {
        switch call.kind {
        case .remove(let path), .rename(_, let path, _): try? FileManager.default.contentsOfDirectory(atPath: root + path)
        default: nil
        }
    }

    /// Nothing of it is held open any more.
    func release() throws { for process in processes { _ = try process.ask(HistoryOrder(root: root, call: nil)) } }
}
