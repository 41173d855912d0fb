import APIClient
import APISchema
import AsyncHTTPClient
import Dashboard
import Foundation
import HTTPTypes
import NIOHTTP1
import Primitives
import Testing

@testable import HTTPAPI

/// The login cookie, login links, and what a browser may do with them.
@Suite struct LoginTests {
    private static let csrf = ("atoll-csrf", "1")
    private static let pages = ["/", "/storage", "/apps", "/apps/default/data", "/compare"]

    /// The `Cookie` header of a browser that has logged in.
    private static func logIn(_ fixture: Fixture, token: String = Fixture.token) async throws -> (String, String) {
        let answer = try await fixture.raw(.POST, "/v1/login", body: "{\"token\":\"\(token)\"}", headers: [csrf], token: nil)
        let header = try #require(answer.headers.first(name: "set-cookie"))
        #expect(header.contains("; HttpOnly") && header.contains("; SameSite=Lax") && !header.contains(token))
        return ("cookie", "other=1; " + header.prefix { $0 != ";" })
    }

    @Test func aCookieExpiresAndCannotBeAltered() throws {
        let cookie = LoginCookie(adminTokens: AdminTokens([SHA256.hash([1])]))
        let name = LoginCookie.name(SHA256.hash([1]))
        let start = WallTime(nanoseconds: 1_000)
        let value = try cookie.setting(token: "a token", now: start, request: [:]).components(separatedBy: ";")[0]
        let end = start.nanoseconds + LoginCookie.lifetimeSeconds * 1_000_000_000
        #expect(cookie.login(in: [.cookie: value], now: WallTime(nanoseconds: end - 1))?.token == "a token")
        #expect(cookie.login(in: [.cookie: value], now: WallTime(nanoseconds: end))?.token == nil)
        let short = String(value.dropLast())
        let flipped = short + (value.hasSuffix("0") ? "1" : "0")
        for altered in [flipped, short, "\(name)=", "\(name)=zz"] {
            #expect(cookie.login(in: [.cookie: altered], now: start)?.token == nil)
        }
        let other = LoginCookie(adminTokens: AdminTokens([SHA256.hash([2])]))
        #expect(other.login(in: [.cookie: value.replacing(name, with: LoginCookie.name(SHA256.hash([2])))], now: start)?.token == nil)
        #expect(try cookie.setting(token: "t", now: start, request: [.forwardedProtocol: "https"]).hasSuffix("; Secure"))
    }

    @Test func aLinkWorksOnceAndExpires() {
        let (links, start) = (LoginLinks(), ContinuousClock.now)
        let codes = (0...LoginLinks.limit).map { links.add(token: "token \($0)", next: "/", now: start)[...] }
        #expect(links.redeem(codes[0], now: start) == nil, "the oldest is dropped at the limit")
        #expect(links.redeem(codes[1], now: start)?.token == "token 1")
        #expect(links.redeem(codes[1], now: start) == nil)
        #expect(links.redeem(codes[2], now: start + LoginLinks.lifetime) == nil)
    }

    @Test func aLoginCannotProlongItself() async throws {
        try await Fixture.run { fixture in
            let cookie = LoginCookie(adminTokens: AdminTokens([SHA256.hash(Array(Fixture.token.utf8))]))
            let end = WallTime(nanoseconds: WallTime.now().nanoseconds + 3_600_000_000_000)
            let old = try cookie.setting(token: Fixture.token, now: .now(), until: end, request: [:])
            let headers = [("cookie", old), Self.csrf, ("atoll-login-expiry-ns", "\(Int64.max)")]
            let link = try await fixture.raw(.POST, "/v1/login-links", headers: headers, token: nil)
            let url = "http://\(fixture.address)\(try JSONParser.parse(Array(link.text.utf8)).string("path"))"
            let response = try #require(try await fixture.client.relay(HTTPClientRequest(url: url), within: .seconds(20)))
            let renewed = try #require(response.headers.first(name: "set-cookie"))
            #expect(cookie.login(in: [.cookie: renewed], now: .now())?.expiry == end)
        }
    }

    @Test(arguments: ["//example.org", "/\\\\example.org", "http://example.org/", "/a\\r\\nb: c", "/\\t/example.org", ""])
    func aLinkLeadsOnlyToThisNode(next: String) async throws {
        try await Fixture.run { fixture in
            let answer = try await fixture.raw(.POST, "/v1/login-links", body: "{\"next\":\"\(next)\"}")
            #expect(answer.status == 400 && answer.text.contains("next"))
        }
    }

    @Test func pagesNeedALogin() async throws {
        try await Fixture.run { fixture in
            let cookie = try await Self.logIn(fixture)
            for page in Self.pages {
                let anonymous = try await fixture.raw(.GET, page, token: nil)
                #expect(anonymous.status == 401 && anonymous.text.contains("Log in") && !anonymous.text.contains("us-east-1"))
                let known = try await fixture.raw(.GET, page, headers: [cookie], token: nil)
                #expect(known.status == 200 && known.text.contains("us-east-1") && !known.text.contains("{{"), "\(page)")
                #expect(known.headers.first(name: "content-security-policy")?.contains("script-src 'self';") == true)
            }
            for path in ["/assets/../templates/layout.mustache", "/assets/missing.js", "/apps/default"] {
                #expect(try await fixture.raw(.GET, path, headers: [cookie], token: nil).status == 404, "\(path)")
            }
        }
    }

    @Test func theCookieNeedsItsOwnOrigin() async throws {
        try await Fixture.run { fixture in
            let path = "/v1/filesystems/\(try await fixture.volume())"
            let cookie = try await Self.logIn(fixture)
            let cases: [(method: HTTPMethod, headers: [(String, String)], status: Int)] = [
                (.GET, [], 200), (.GET, [("sec-fetch-site", "same-origin")], 200), (.GET, [("sec-fetch-site", "same-site")], 403),
                (.DELETE, [], 403), (.DELETE, [Self.csrf, ("sec-fetch-site", "cross-site")], 403), (.DELETE, [Self.csrf], 204),
            ]
            for (method, headers, status) in cases {
                #expect(
                    try await fixture.raw(method, path, headers: headers + [cookie], token: nil).status == status, "\(method) \(headers)")
            }
        }
    }

    @Test func theCookieHasTheRightsOfItsToken() async throws {
        try await Fixture.run { fixture in
            let (mine, other) = (try await fixture.volume("mine"), try await fixture.volume("other"))
            let token = try await fixture.client.createToken(about: "", filesystem: mine, write: false)
            let headers = [try await Self.logIn(fixture, token: token.secret), Self.csrf]
            func send(_ method: HTTPMethod, _ path: String) async throws -> Fixture.Answer {
                try await fixture.raw(method, path, headers: headers, token: nil)
            }
            #expect(try await send(.GET, "/v1/login").text.contains("\"scopes\":[{\"filesystem\":\"\(mine)\",\"write\":false}]"))
            let usage = try await send(.GET, "/v1/usage?ids=\(mine),\(other)").text
            #expect(usage.contains(mine.description) && !usage.contains(other.description))
            #expect(try await send(.GET, "/v1/cluster").text.contains("\"volumes\":1"))
            #expect(try await send(.DELETE, "/v1/filesystems/\(mine)").status == 403)
            #expect(try await send(.DELETE, "/v1/faults").status == 403)
            #expect(try await [send(.GET, "/v1/map").status, send(.POST, "/v1/map").status] == [403, 403])
            try await fixture.client.revokeToken(token.id)
            #expect(try await [send(.GET, "/v1/cluster").status, send(.GET, "/").status] == [401, 401])
        }
    }

    @Test func storedFilesAreOnlyDownloaded() async throws {
        try await Fixture.run { fixture in
            let path = "/v1/filesystems/\(try await fixture.nfs())/files/page.html"
            _ = try await fixture.raw(.PUT, path, body: "<script>alert(1)</script>", type: "text/html")
            let headers = try await fixture.raw(.GET, path, headers: [try await Self.logIn(fixture)], token: nil).headers
            #expect(headers["content-type"] == ["application/octet-stream"] && headers["content-disposition"] == ["attachment"])
            #expect(headers["x-content-type-options"] == ["nosniff"] && headers["content-security-policy"].joined().contains("sandbox"))
        }
    }

    @Test func everyAssetIsEmbedded() throws {
        let root = URL(fileURLWithPath: #filePath).deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
        let onDisk = try DashboardFiles.read(root.path + "/Sources/Frontends/DashboardAssets").contents
        let embedded = DashboardFiles.embedded.contents
        let different = Set(onDisk.keys).union(embedded.keys).filter { onDisk[$0] != embedded[$0] }
        #expect(!onDisk.isEmpty && different.isEmpty, "list them in assets.c")
    }

    @Test func namesStayTextInPages() throws {
        let html = try DashboardSite(.embedded).html(of: .overview, cluster: "\"><b>", region: "<i>")
        #expect(html.contains("&quot;&gt;&lt;b&gt;") && !html.contains("<b>") && !html.contains("<i>"))
    }
}
