import Foundation
import NFSProtocol
import Primitives
import TestSupport
import Testing

@Suite struct FuzzTests {
    /// What the clients of each script send is answered here too; and cut off anywhere it does no harm.
    @Test(arguments: Script.files()) func whatClientsSend(_ script: URL) throws {
        let driver = ServerDriver()
        _ = try Script.run(script, driver.run)
        let stream = driver.stream
        #expect(FuzzedConnection.run(stream) > 0 || stream.isEmpty)
        for length in stride(from: 1, to: stream.count, by: 1 + stream.count / 8) { FuzzedConnection.run(Array(stream.prefix(length))) }
    }

    /// The same while the file system answers late, or fails: each is answered once at most, and no file stays open.
    @Test(arguments: Script.files()) func whileCompoundsOvertakeEachOther(_ script: URL) throws {
        let driver = ServerDriver()
        _ = try Script.run(script, driver.run)
        var assembler = RecordAssembler(limit: NFSLimits().recordBytes)
        let records = try assembler.append(driver.stream[...])
        for seed: UInt64 in 0..<4 {
            var (chance, stream) = (SeededGenerator(seed: seed), XDRWriter())
            for var record in records {
                if !RPCCall.isAnswer(record), chance.below(3) == 0 { record[0] = UInt8(chance.below(8)) }
                stream.write(RecordAssembler.mark(record.count))
                stream.write(fixed: record)
            }
            FuzzedConnection.run(stream.bytes)
        }
    }

    /// What fuzzers have found (Tests/Fuzzing/fuzz.sh). Where a promise is broken again the process ends.
    @Test func whatFuzzersHaveFound() throws {
        let answers = try FuzzFindings.of("nfs").map { FuzzedConnection.run($0) }
        #expect(answers.contains { $0 > 1 })
    }
}
