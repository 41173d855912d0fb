internal import Mustache

/// Renders the dashboard's pages and finds its static files. A page holds no data: its script fetches that from the HTTP API.
package struct DashboardSite: Sendable {
    private static let contentTypes = [".css": "text/css; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml"]

    private let files: DashboardFiles
    private var templates = MustacheLibrary()

    /// Throws if a template is invalid.
    package init(_ files: DashboardFiles) throws {
        self.files = files
        for (path, bytes) in files.contents {
            guard let name = path.wholeMatch(of: /templates\/(.+)\.mustache/)?.1 else { continue }
            try templates.register(String(decoding: bytes, as: UTF8.self), named: String(name))
        }
    }

    package func staticFile(_ name: Substring) -> (contentType: String, bytes: [UInt8])? {
        guard let bytes = files.contents["static/\(name)"], let type = Self.contentTypes.first(where: { name.hasSuffix($0.key) }) else {
            return nil
        }
        return (type.value, bytes)
    }

    /// `region` is that of the node that serves the page.
    package func html(of page: DashboardPage, cluster: String, region: String) -> String {
        let navigation = DashboardPage.navigation.map { entry -> [String: Any] in
            ["path": entry.path, "label": entry.page.title, "isCurrent": entry.page == page.section]
        }
        let context: [String: Any] = ["title": page.title, "navigation": navigation, "cluster": ["name": cluster, "region": region]]
        return templates.render(context, withTemplate: page.rawValue) ?? ""
    }

    /// The login form, which reveals nothing about the cluster.
    package func loginHTML(notice: String?) -> String {
        templates.render(["title": "Log in", "notice": notice.map { [$0] } ?? []] as [String: Any], withTemplate: "login") ?? ""
    }
}
