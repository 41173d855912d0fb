internal import APIClient
internal import AsyncHTTPClient
internal import Dashboard
internal import FileAPI
internal import HTTPTypes
internal import HummingbirdCore
internal import NIOCore
internal import NIOHTTP1
internal import NodeAPI
internal import Primitives

/// Serves the dashboard's pages and static files, and redeems login links.
struct DashboardResponder: Sendable {
    private static let embeddedSite = Result { try DashboardSite(.embedded) }

    let service: any NodeService
    let authenticator: Authenticator
    let cookie: LoginCookie
    let links: LoginLinks
    let connections: APIClient
    let assetDirectory: String?

    /// Nil if the path is not the dashboard's.
    func response(to request: Request, path: Substring, query: [(name: Substring, value: Substring)]) async throws(FileFailure) -> Response?
    {
        guard request.method == .get || request.method == .head else { return nil }
        var response: Response?
        if path.hasPrefix("/assets/") {
            response = try staticFile(path.dropFirst("/assets/".count), request)
        } else if path == "/login" {
            // A HEAD, as from a link checker, must not use up the link.
            let code = request.method == .get ? query.first { $0.name == "code" }?.value : nil
            response = try await logIn(request, code: code, issuer: query.first { $0.name == "node" }.flatMap { UInt64($0.value) })
        } else if let page = DashboardPage(path: path) {
            response = try await self.page(page, request)
        }
        guard var response else { return nil }
        BrowserPolicy.protectPage(&response)
        return response
    }

    private func site() throws(FileFailure) -> DashboardSite {
        do {
            return try assetDirectory.map { try DashboardSite(.read($0)) } ?? Self.embeddedSite.get()
        } catch {
            throw FileFailure(.ioError, operation: "load", object: "dashboard", cause: "\(error)")
        }
    }

    private func staticFile(_ name: Substring, _ request: Request) throws(FileFailure) -> Response? {
        guard let file = try site().staticFile(name) else { return nil }
        let tag = "\"\(SHA256.hash(file.bytes).hex.prefix(16))\""
        let headers: HTTPFields = [.contentType: file.contentType, .eTag: tag, .cacheControl: "no-cache"]
        guard request.headers[.ifNoneMatch] != tag else { return Response(status: .notModified, headers: headers) }
        return Response(status: .ok, headers: headers, body: ResponseBody(byteBuffer: ByteBuffer(bytes: file.bytes)))
    }

    private func logIn(_ request: Request, code: Substring?, issuer: UInt64?) async throws(FileFailure) -> Response {
        guard let code else { return Self.html(try site().loginHTML(notice: nil), status: .ok) }
        var link = links.redeem(code)
        if link == nil, let issuer { link = await redeem(code, on: NodeID(issuer), for: request) }
        guard let link else {
            return Self.html(try site().loginHTML(notice: "This login link has expired or was already used."), status: .unauthorized)
        }
        let login = try cookie.setting(token: link.token, now: .now(), until: link.loginExpiry, request: request.headers)
        return Response(status: .seeOther, headers: [.location: link.next, .setCookie: login])
    }

    /// Behind a load balancer, the browser may reach another node than the one that issued the link.
    private func redeem(_ code: Substring, on issuer: NodeID, for request: Request) async -> LoginLinks.Link? {
        let status = await service.status()
        guard issuer != status.node, code.allSatisfy(\.isHexDigit), code.allSatisfy(\.isASCII),
            let address = status.liveMembers(among: [issuer]).first?.apiAddress(httpsOnly: request.headers.contains(.atollTLS))
        else { return nil }
        let relayed = HTTPClientRequest(url: APIAddress.origin(address) + "/login?code=\(code)")
        guard let reply = try? await connections.sharingConnections(address: address, token: "").relay(relayed, within: .seconds(5)),
            let next = reply.headers.first(name: "location"), let sealed = reply.headers.first(name: "set-cookie"),
            let login = cookie.login(in: [.cookie: sealed], now: .now())
        else { return nil }
        return LoginLinks.Link(token: login.token, next: next, loginExpiry: login.expiry, expiry: .now)
    }

    private func page(_ page: DashboardPage, _ request: Request) async throws(FileFailure) -> Response {
        guard let token = cookie.login(in: request.headers, now: .now())?.token, await authenticator.principal(token: token) != nil else {
            return Self.html(try site().loginHTML(notice: nil), status: .unauthorized)
        }
        let status = await service.status()
        return Self.html(try site().html(of: page, cluster: status.clusterName, region: status.region.name), status: .ok)
    }

    private static func html(_ text: String, status: HTTPResponse.Status) -> Response {
        var response = Response.text(text, type: "text/html; charset=utf-8")
        response.status = status
        if status == .unauthorized { response.headers[.wwwAuthenticate] = "Bearer" }
        return response
    }
}
