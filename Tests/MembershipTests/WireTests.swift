import Primitives
import Testing

@testable import Membership

@Suite struct WireTests {
    @Test(arguments: PacketSamples.packets) func packetsSurvive(_ packet: SWIMPacket) throws {
        #expect(try SWIMPacket(xdr: packet.xdrBytes) == packet)
    }

    /// What is reckoned of a packet without encoding it is what the encoder makes.
    @Test(arguments: PacketSamples.packets) func sizesAreThoseOfTheEncoder(_ packet: SWIMPacket) {
        #expect(packet.encodedBytes == packet.xdrBytes.count)
        for update in packet.updates { #expect(update.encodedBytes == update.xdrBytes.count) }
        let long = MemberRecord(
            id: NodeID(8), region: RegionID("a"), endpoints: [NamedEndpoint("x", Endpoint(host: "ä.example", port: 1))], incarnation: 1,
            run: 1)
        #expect(MemberUpdate.alive(long.words).encodedBytes == MemberUpdate.alive(long.words).xdrBytes.count)
        #expect(PacketSamples.payload.encodedBytes == PacketSamples.payload.xdrBytes.count)
    }

    @Test func payloadSurvives() throws {
        #expect(try SyncPayload(xdr: PacketSamples.payload.xdrBytes) == PacketSamples.payload)
    }

    /// The bytes of wire version 8, so that nobody changes them unawares.
    @Test func goldenBytes() {
        let nack = SWIMPacket(
            wire: 8, sender: NodeID(7), run: 99, incarnation: 3, knowsReceiver: false, body: .nack(sequence: 5, subject: NodeID(2)),
            updates: [
                .suspect(NodeID(2), incarnation: 4, accuser: NodeID(7))
            ])
        #expect(
            Hex.encode(nack.xdrBytes) == "00000008" + "0000000000000007" + "0000000000000063" + "0000000000000003" + "00000000"
                + "00000004" + "00000005" + "0000000000000002" + "00000001" + "00000002" + "0000000000000002" + "0000000000000004"
                + "0000000000000007")
        #expect(
            Hex.encode(PacketSamples.record.xdrBytes) == "0000000000000007" + "0000000965752d776573742d31000000" + "00000002"
                + "00000006676f737369700000"
                + "0000000831302e312e322e33" + "00001b58" + "0000000470656572" + "0000000831302e312e322e33" + "00001b59"
                + "0000000000000003" + "0000000000000063" + "00000000" + "0000000000000002" + "0000010000000000" + "0000000000000005"
                + "00000003312e3200" + "00000001" + "00000001" + "000000047261636b" + "0000000262370000")
        #expect(Hex.encode(NetworkCoordinate().xdrBytes) == "00000000000000000000000000000000" + "00000064" + "0016e360")
    }

    /// Truncated and mangled bytes are refused or decode to something that encodes again; they never trap.
    @Test func mangledBytesNeverTrap() {
        var generator = SeededGenerator(seed: 5)
        var accepted = 0
        for bytes in PacketSamples.packets.map(\.xdrBytes) + [PacketSamples.payload.xdrBytes] {
            for length in stride(from: 0, to: bytes.count, by: 3) {
                #expect(throws: XDRError.self) { _ = try SWIMPacket(xdr: Array(bytes[..<length])) }
            }
            for _ in 0..<300 {
                var mangled = bytes
                for _ in 0...generator.below(3) { mangled[generator.below(mangled.count)] = UInt8(generator.below(256)) }
                if let packet = try? SWIMPacket(xdr: mangled) {
                    accepted += 1
                    #expect((try? SWIMPacket(xdr: packet.xdrBytes)) == packet)
                }
                if let payload = try? SyncPayload(xdr: mangled) { #expect(payload.members.count <= 1) }
            }
        }
        #expect(accepted > 0)
    }

    @Test func nonsenseIsRefused() {
        func bytes(_ change: (inout MemberRecord) -> Void) -> [UInt8] {
            var record = PacketSamples.record
            change(&record)
            return record.xdrBytes
        }
        let long = Endpoint(host: String(repeating: "h", count: 250), port: 1)
        let refused = [
            bytes { $0.incarnation = MemberRecord.incarnationMax + 1 },
            bytes { $0.endpoints = [] },
            bytes { $0.region = RegionID(String(repeating: "x", count: 65)) },
            bytes { $0.endpoints += [NamedEndpoint("a", long), NamedEndpoint("b", long), NamedEndpoint("c", long)] },
        ]
        for bytes in refused { #expect(throws: XDRError.self) { _ = try MemberRecord(xdr: bytes) } }
        var version = PacketSamples.packets[0].xdrBytes
        version[3] = 2
        #expect(throws: XDRError.badValue(what: "version of a gossip packet", value: 2)) { _ = try SWIMPacket(xdr: version) }
    }

    /// A newer program writes to each member in the newest version that this one reads too, and answers in the version of the question.
    @Test func packetsAreWrittenForTheirReceiver() throws {
        func record(_ id: UInt64, wire: UInt32) -> MemberRecord {
            MemberRecord(
                id: NodeID(id), region: RegionID("a"), endpoints: PacketSamples.record.endpoints, incarnation: 1, run: id,
                facts: MemberFacts(wireVersion: wire))
        }
        let (old, new) = (Wire.versions.upperBound, Wire.versions.upperBound + 1)
        var settings = SWIMSettings()
        settings.wire = old...new
        let now = Instant(nanoseconds: 1)
        var state = SWIMState(self: record(1, wire: new), seeds: [], settings: settings, seed: 1, now: now)
        var effects: [SWIMEffect] = []
        state.handle(.start, now: now, into: &effects)
        state.peers.insert(Peer(record: record(2, wire: old), now: now, tieBreak: 0))
        state.peers.insert(Peer(record: record(3, wire: new), now: now, tieBreak: 0))
        func last() throws -> SWIMPacket {
            let sent = effects.compactMap { if case .send(_, let packet) = $0 { packet } else { nil } }
            return try #require(sent.last)
        }
        let endpoint = Endpoint(host: "h", port: 1)
        // Of 9 nothing is known.
        for (receiver, wire) in [(2, old), (3, new), (9, old)] as [(UInt64, UInt32)] {
            state.send(.gossip, to: endpoint, receiver: NodeID(receiver), &effects)
            let packet = try last()
            #expect(packet.wire == wire, "to \(receiver)")
            // This program's decoder refuses the newer one.
            #expect(((try? SWIMPacket(xdr: packet.xdrBytes)) == packet) == (wire == old))
        }
        // Member 3 went back to an older program, and nobody knows yet.
        let body = SWIMPacket.Body.ping(sequence: 1, target: NodeID(1), coordinate: PacketSamples.coordinate, sample: 0)
        let ping = SWIMPacket(wire: old, sender: NodeID(3), run: 3, incarnation: 1, knowsReceiver: true, body: body)
        effects = []
        state.handle(.packet(from: endpoint, ping), now: now, into: &effects)
        #expect(try last().wire == old)
    }

    @Test func recordsNameTheirProblem() {
        func problem(_ change: (inout MemberRecord) -> Void) -> MembershipError? {
            var record = PacketSamples.record
            change(&record)
            return record.problem
        }
        #expect(PacketSamples.record.problem == nil)
        let deaf = problem { $0.endpoints.remove(at: 0) }
        #expect(deaf == .missingEndpoint(NodeID(7), "gossip"))
        let wordy = problem { $0.facts.softwareVersion = String(repeating: "9", count: 33) }
        #expect(wordy == .unreadable(NodeID(7)))
        let endless = problem { $0.incarnation = .max }
        #expect(endless == .badIncarnation(NodeID(7), .max))
        let long = Endpoint(host: String(repeating: "h", count: 250), port: 1)
        let wide = problem { $0.endpoints += [NamedEndpoint("a", long), NamedEndpoint("b", long), NamedEndpoint("c", long)] }
        #expect(wide == .tooLarge(NodeID(7), bytes: 960, limit: 800))
    }

    @Test(arguments: [("10.0.0.1:7000", "10.0.0.1", 7000), ("[::1]:80", "::1", 80), ("node-a.example:1", "node-a.example", 1)])
    func endpointsRead(_ text: String, _ host: String, _ port: Int) {
        let endpoint = Endpoint(text)
        #expect(endpoint == Endpoint(host: host, port: UInt16(port)))
        #expect(endpoint?.description == text)
    }

    @Test(arguments: ["", "host", ":1", "a:b", "a:70000", "::1:80"]) func badEndpoints(_ text: String) {
        #expect(Endpoint(text) == nil)
    }
}
