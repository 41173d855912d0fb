import APIClient
import APISchema
import AsyncHTTPClient
import FileAPI
import NIOCore
import NIOHTTP1
import NodeAPI
import Primitives
import Synchronization
import Testing

@testable import HTTPAPI

/// The routes that report on, probe and break the whole cluster.
@Suite struct SurveyTests {
    private static func replica(_ role: String, term: UInt64, leader: UInt64?, halted: String? = nil) -> GroupReport {
        var report = GroupReport(
            id: GroupID(1), filesystem: nil, role: role, term: term, leader: leader.map { NodeID($0) }, commitIndex: 1, appliedIndex: 1,
            digest: nil, voters: [], learners: [], version: VersionID(0))
        report.halted = halted
        return report
    }

    /// Nodes 1 to 3 vote. Those with a report responded.
    private static func verdict(up: [UInt64], _ reports: [UInt64: GroupReport]) -> String {
        let replicas = Dictionary(uniqueKeysWithValues: reports.map { (NodeID($0.key), $0.value) })
        let group = GroupSurvey(
            voters: [1, 2, 3].map { NodeID($0) }, replicas: replicas, up: Set(up.map { NodeID($0) }), responding: Set(replicas.keys))
        return "\(group.health.rawValue) \(group.leader?.rawValue ?? 0)"
    }

    @Test func healthAndLeaderOfAGroup() {
        let (leader, follower) = (Self.replica("leader", term: 1, leader: 1), Self.replica("follower", term: 1, leader: 1))
        #expect(Self.verdict(up: [1, 2, 3], [1: leader, 2: follower, 3: follower]) == "ok 1")
        #expect(Self.verdict(up: [1, 2], [1: leader, 2: follower]) == "degraded 1")
        #expect(Self.verdict(up: [1], [1: leader]) == "unavailable 0")
        #expect(Self.verdict(up: [2, 3], [2: follower, 3: follower]) == "no_leader 0", "followers still name a dead leader")
        #expect(Self.verdict(up: [1, 2, 3], [2: follower]) == "ok 1", "a busy leader missed the survey")
        #expect(Self.verdict(up: [1, 2, 3], [1: leader, 2: Self.replica("leader", term: 2, leader: 2)]) == "ok 2")
        #expect(Self.verdict(up: [1, 2, 3], [1: Self.replica("follower", term: 1, leader: nil), 2: follower]) == "no_leader 0")
        #expect(Self.verdict(up: [1, 2], [1: leader, 2: Self.replica("follower", term: 1, leader: 1, halted: "x")]) == "unavailable 0")
        #expect(Self.verdict(up: [1, 2, 3], [:]) == "unknown 0")
    }

    @Test func theEventStreamEndsWhenItsTokenIsRevoked() async throws {
        try await Fixture.run { fixture in
            let token = try await fixture.client.createToken(about: "", filesystem: try await fixture.volume(), write: false)
            var request = HTTPClientRequest(url: "http://\(fixture.address)/v1/events")
            request.headers.add(name: "authorization", value: "Bearer \(token.secret)")
            let response = try await HTTPClient.shared.execute(request, timeout: .seconds(20))
            #expect(response.headers["content-type"] == ["text/event-stream"])
            var text = ""
            for try await piece in response.body {
                if text.isEmpty { try await fixture.client.revokeToken(token.id) }
                text += String(buffer: piece)
            }
            #expect(text.hasPrefix("event: cluster\ndata: {") && text.hasSuffix("}\n\n") && !text.contains("reconnect"))
        }
    }

    @Test func theProbeWritesOnlyToEphemeralFileSystems() async throws {
        try await Fixture.run { fixture in
            let volume = try await fixture.volume()
            let reader = try await fixture.client.createToken(about: "", filesystem: volume, write: false)
            let body = "{\"filesystem\":\"\(volume)\"}"
            let named = try await fixture.raw(.POST, "/v1/probe", body: body)
            #expect(named.status == 400 && named.text.contains("ephemeral"))
            #expect(try await fixture.raw(.POST, "/v1/probe", body: body, token: reader.secret).status == 403)
            #expect(fixture.node.state.withLock { $0.opened.isEmpty })
        }
    }

    private final class RecordedFaults: FaultInjector {
        let faults = Mutex<[RegionFault]>([])
        func active() -> [RegionFault] { faults.withLock { $0 } }
        func inject(_ fault: RegionFault) { faults.withLock { $0.append(fault) } }
        func heal() { faults.withLock { $0 = [] } }

        let edits = Mutex<[MapEdit]>([])
        func map() -> (name: String, links: [MapLink]) { ("pings", [MapLink(regions: ["a", "b"], roundTripMilliseconds: 20.5)]) }
        func changeMap(_ edit: MapEdit) -> [String] {
            edits.withLock { $0.append(edit) }
            return ["changed"]
        }
    }

    @Test func mapEditsAreCheckedBeforeTheyAreApplied() async throws {
        let injector = RecordedFaults()
        try await Fixture.run(faults: injector) { fixture in
            let link = #"{"regions":["a","b"],"rtt_ms":30}"#
            for body in [
                "{}", #"{"links":[]}"#, #"{"table":5}"#, #"{"table":"a,b,5","links":[\#(link)]}"#, #"{"links":[\#(link),\#(link)]}"#,
                #"{"links":[{"regions":["a"],"rtt_ms":5}]}"#, #"{"links":[{"regions":["a","b"],"rtt_ms":0}]}"#,
                #"{"links":[{"regions":["a","b"],"rtt_ms":5,"gbps":1}]}"#,
            ] {
                let answer = try await fixture.raw(.POST, "/v1/map", body: body)
                #expect(answer.status == 400, "\(body)")
            }
            #expect(try await fixture.raw(.POST, "/v1/map", body: #"{"links":[\#(link)]}"#).text.contains(#""changes":["changed"]"#))
            #expect(try await fixture.raw(.POST, "/v1/map", body: #"{"table":"a,b,5"}"#).status == 200)
            let edits = injector.edits.withLock { $0 }
            #expect(edits == [.links([MapLink(regions: ["a", "b"], roundTripMilliseconds: 30)]), .table("a,b,5")])
            #expect(try await fixture.raw(.GET, "/v1/map").text.contains(#""links":[{"regions":["a","b"],"rtt_ms":20.5}]"#))
        }
    }

    @Test func faultsAreCheckedBeforeTheyAreInjected() async throws {
        let injector = RecordedFaults()
        try await Fixture.run(faults: injector) { fixture in
            for body in [
                #"{"kind":"melt","regions":["a"]}"#, #"{"kind":"isolate","regions":[]}"#, #"{"kind":"partition","regions":["a","a"]}"#,
                #"{"kind":"slow","regions":["a","b"]}"#, #"{"kind":"slow","regions":["a","b"],"rtt_ms":1e300}"#,
                #"{"kind":"kill","regions":["us-east-1"]}"#,
            ] {
                let answer = try await fixture.raw(.POST, "/v1/faults", body: body)
                #expect(answer.status == 400, "\(body)")
            }
            #expect(try await fixture.raw(.POST, "/v1/faults", body: #"{"kind":"slow","regions":["a","b"],"rtt_ms":300}"#).status == 204)
            #expect(injector.active() == [RegionFault(kind: .slow, regions: ["a", "b"], roundTripMilliseconds: 300)])
            #expect(try await fixture.raw(.GET, "/v1/cluster").text.contains("slows the link between a and b"))
            #expect(try await fixture.raw(.DELETE, "/v1/faults").status == 204 && injector.active().isEmpty)
        }
    }

    @Test func aRealClusterRefusesFaults() async throws {
        try await Fixture.run { fixture in
            let injected = try await fixture.raw(.POST, "/v1/faults", body: #"{"kind":"kill","regions":["a"]}"#)
            #expect(try await [injected.code, fixture.raw(.DELETE, "/v1/faults").code] == ["not_permitted", "not_permitted"])
            #expect(try await fixture.raw(.GET, "/v1/cluster").text.contains("\"faults\":null"))
            let changed = try await fixture.raw(.POST, "/v1/map", body: #"{"table":"a,b,5"}"#)
            #expect(try await [changed.code, fixture.raw(.GET, "/v1/map").code] == ["not_permitted", "not_permitted"])
        }
    }
}
