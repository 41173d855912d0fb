/// A page of the dashboard. The raw value names its template.
package enum DashboardPage: String, Sendable, CaseIterable {
    case overview, storage, filesystem, apps, compare

    /// The pages in the header, with their paths.
    static let navigation: [(page: DashboardPage, path: String)] = [
        (.overview, "/"), (.storage, "/storage"), (.apps, "/apps"), (.compare, "/compare"),
    ]

    /// Nil if no page has this path.
    package init?(path: Substring) {
        let segments = path.split(separator: "/")
        if segments.count == 3, segments[0] == "apps" {
            self = .filesystem
        } else if let entry = Self.navigation.first(where: { $0.path.split(separator: "/") == segments }) {
            self = entry.page
        } else {
            return nil
        }
    }

    var title: String {
        switch self {
        case .overview: "Overview"
        case .storage: "Storage"
        case .filesystem: "File system"
        case .apps: "Apps"
        case .compare: "Side by side"
        }
    }

    /// The entry of the header that is marked on this page.
    var section: DashboardPage { self == .filesystem ? .storage : self }
}
