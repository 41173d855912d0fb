import APIClient
import APISchema
import Console
import FileAPI
import Foundation
import Primitives
import Transport

/// The faults of links that hold now: kept in a file, because nodes that start later must know them too.
package enum LinkFaults {
    package struct Fault: Sendable, Hashable, JSONEncodable {
        /// `partition`, `isolate` or `slow`.
        package var kind: String
        package var places: [String]
        package var roundTripMilliseconds: Double
        package var loss: Double

        package init(kind: String, places: [String], roundTripMilliseconds: Double = 0, loss: Double = 0) {
            self.kind = kind
            self.places = places
            self.roundTripMilliseconds = roundTripMilliseconds
            self.loss = loss
        }

        func write(to writer: inout JSONWriter) {
            writer.object {
                $0.field("kind", kind)
                $0.field("places", strings: places)
                $0.field("rtt_ms", roundTripMilliseconds)
                $0.field("loss", loss)
            }
        }

        func apply(to rules: inout LinkRules) {
            switch kind {
            case "partition": rules.partition(RegionID(places[0]), RegionID(places[1]))
            case "isolate": rules.isolate(RegionID(places[0]))
            default:
                rules.slow(
                    RegionID(places[0]), RegionID(places[1]), roundTrip: .microseconds(Int64(roundTripMilliseconds * 1_000)), loss: loss)
            }
        }

        package var words: String {
            switch kind {
            case "partition": "\(places[0]) and \(places[1]) are cut off from each other"
            case "isolate": "\(places[0]) is cut off from all other regions"
            default:
                "\(places[0])–\(places[1]) has \(roundTripMilliseconds) ms added round-trip time and "
                    + "\((loss * 1e10).rounded() / 1e8) % packet loss each way"
            }
        }
    }

    package static func add(_ fault: Fault, _ directory: ClusterDirectory, _ operation: String) async throws {
        let file = try ClusterFile.require(directory, operation)
        for place in fault.places where !file.regions.contains(place) { throw file.unknownRegion(place, operation) }
        guard Set(fault.places).count == fault.places.count else {
            throw CommandFailure.usage(operation, fault.places[0], "both ends are the same region")
        }
        var faults = try read(directory)
        if !faults.contains(fault) { faults.append(fault) }
        try await set(faults, file, directory, operation)
    }

    /// Resumes paused nodes and stalled disks, and clears all link faults.
    package static func heal(_ directory: ClusterDirectory, _ operation: String) async throws {
        let file = try ClusterFile.require(directory, operation)
        try await requireToken(file, directory, operation)
        for node in file.nodes {
            if let process = directory.process(of: node), process.state == .paused { process.signal(SIGCONT) }
        }
        _ = await notify(file, directory) { try await $0.stallDisk(false) }
        try await set([], file, directory, operation)
    }

    package static func read(_ directory: ClusterDirectory) throws -> [Fault] {
        guard LocalFiles.exists(directory.faults) else { return [] }
        let json = try JSONParser.parse(try LocalFiles.read(directory.faults))
        return try json.rows("faults") { json throws(FileFailure) in
            Fault(
                kind: try json.string("kind"), places: try json.strings("places"), roundTripMilliseconds: try json.real("rtt_ms"),
                loss: try json.real("loss"))
        }
    }

    /// What can not be told to the nodes must not be written either. A router takes no token.
    static func requireToken(_ file: ClusterFile, _ directory: ClusterDirectory, _ operation: String) async throws {
        guard file.network == .loopback else { return }
        let nodes = ClusterNodes(file, directory)
        let asked = await nodes.poll { client in try await client.status() }
        guard asked.refused.isEmpty else { throw nodes.refusal(operation) }
    }

    /// Writes the file and the rules, and tells every running node. A node that can not be told (it is
    /// paused or dead) reads the rules when it starts.
    package static func set(_ faults: [Fault], _ file: ClusterFile, _ directory: ClusterDirectory, _ operation: String) async throws {
        try await requireToken(file, directory, operation)
        var rules = RegionMapFile.rules(try RegionMapFile.current(file, directory), file)
        for fault in faults { fault.apply(to: &rules) }
        let bytes = rules.xdrBytes
        try LocalFiles.write(JSONWriter.text { writer in writer.object { $0.field("faults", faults) } } + "\n", to: directory.faults)
        try LocalFiles.write(bytes, to: directory.linkRules)
        guard file.network == .loopback else { return try LiveNetwork.reload(directory, operation) }
        let missed = await notify(file, directory) { try await $0.putLinkRules(bytes) }
        guard missed.isEmpty else {
            let isPaused = missed.allSatisfy { directory.state(of: $0) == .paused }
            throw CommandFailure(
                operation, missed.map(\.name).joined(separator: ", "),
                isPaused
                    ? "paused, so not notified; the other nodes have the new rules"
                    : "no response within 4 s; the other nodes have the new rules",
                hint: "run `atoll fault \(isPaused ? "resume" : "restart") \(missed[0].name)`, then repeat the command")
        }
    }

    /// Returns the nodes that exist and did not accept the change. A node refuses changes for 2 s after a long pause, so this retries.
    private static func notify(
        _ file: ClusterFile, _ directory: ClusterDirectory, _ change: @escaping @Sendable (APIClient) async throws -> Void
    ) async -> [ClusterFile.Node] {
        let end = ContinuousClock.now + .seconds(4)
        var missed = file.nodes
        while true {
            let accepted = await ClusterNodes(file, directory).ask(missed, change).map(\.node.name)
            missed.removeAll { accepted.contains($0.name) || directory.state(of: $0) == .gone }
            guard missed.contains(where: { directory.state(of: $0) == .running }), ContinuousClock.now < end,
                (try? await Task.sleep(for: .milliseconds(200))) != nil
            else { return missed }
        }
    }
}
