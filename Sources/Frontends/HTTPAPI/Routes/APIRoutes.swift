internal import HTTPTypes
internal import HummingbirdCore
internal import NodeAPI

/// All routes of API v1. What a group of them does is in the extension named after it.
struct APIRoutes: Sendable {
    let clientLevels: ClientLevels
    let service: any NodeService
    let configuration: HTTPServerConfiguration
    let forwarder: RequestForwarder

    /// `others` are the routes of types with state of their own.
    func all(with others: [APIRoute]) -> [APIRoute] {
        let clientRoutes: [APIRoute] = filesystems + nfsState + apps + environments + tokens + sessionRoutes + files + [tree]
        let routes: [APIRoute] = cluster + gossipKeys + nodes + requiringCatalog(clientRoutes) + faults + collection + others
        return routes + [document(of: routes)]
    }

    /// Routes that the document leaves out of no list: itself too.
    private func document(of routes: [APIRoute]) -> APIRoute {
        var own = APIRoute(
            method: .get, path: "/v1/openapi.json", name: "getDocument", about: "This document (OpenAPI 3.1).", access: .open,
            handler: { _ in .text("", type: "application/json") })
        let text = OpenAPIDocument(routes: routes + [own]).text
        own = APIRoute(
            method: own.method, path: own.path, name: own.name, about: own.about, access: own.access,
            handler: { _ in .text(text, type: "application/json") })
        return own
    }
}
