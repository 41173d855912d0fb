import FileAPI

/// The names of a directory in key order. They are kept in pages, so that a change copies one page while readers keep the rest.
///
/// A link appears both as a file and as a directory, because its target can change while the directory does not. Special files, and names
/// that are not UTF-8, are omitted.
struct SortedNames: Sendable {
    private static let pageNames = 512

    struct Name: Sendable {
        /// Ends in a slash for a directory.
        let bytes: [UInt8]
        var isLink = false
    }

    /// None is empty.
    private var pages: [[Name]] = []
    private(set) var count = 0

    /// The names from the first for which `isReached` holds. It must hold for all later ones.
    func from(_ isReached: (Name) -> Bool) -> some Sequence<Name> {
        let (page, index) = position(isReached)
        return pages[page...].joined().dropFirst(index)
    }

    /// A nil type removes the name.
    mutating func apply(_ changes: [(name: [UInt8], type: FileType?)], isRoot: Bool) {
        let visible = changes.filter {
            String(validating: $0.name, as: UTF8.self) != nil && !(isRoot && $0.name == FilePath.s3Staging.name)
        }
        guard !pages.isEmpty else {
            let all = visible.flatMap(Self.forms).sorted { $0.bytes.lexicographicallyPrecedes($1.bytes) }
            pages = stride(from: 0, to: all.count, by: Self.pageNames).map { Array(all[$0...].prefix(Self.pageNames)) }
            count = all.count
            return
        }
        for change in visible {
            for bytes in [change.name, change.name + [.slash]] { remove(bytes) }
            for name in Self.forms(of: change) { insert(name) }
        }
    }

    private static func forms(of entry: (name: [UInt8], type: FileType?)) -> [Name] {
        switch entry.type {
        case .directory?: [Name(bytes: entry.name + [.slash])]
        case .file?: [Name(bytes: entry.name)]
        case .symlink?: [Name(bytes: entry.name, isLink: true), Name(bytes: entry.name + [.slash], isLink: true)]
        default: []
        }
    }

    private mutating func remove(_ bytes: [UInt8]) {
        let (page, index) = position { !$0.bytes.lexicographicallyPrecedes(bytes) }
        guard page < pages.count, pages[page][index].bytes == bytes else { return }
        pages[page].remove(at: index)
        if pages[page].isEmpty { pages.remove(at: page) }
        count -= 1
    }

    private mutating func insert(_ name: Name) {
        count += 1
        guard let last = pages.indices.last else { return pages.append([name]) }
        var (page, index) = position { !$0.bytes.lexicographicallyPrecedes(name.bytes) }
        if page > last { (page, index) = (last, pages[last].count) }
        pages[page].insert(name, at: index)
        guard pages[page].count == 2 * Self.pageNames else { return }
        pages.insert(Array(pages[page][Self.pageNames...]), at: page + 1)
        pages[page].removeLast(Self.pageNames)
    }

    /// The page is `pages.count` if no name qualifies.
    private func position(_ isReached: (Name) -> Bool) -> (page: Int, index: Int) {
        func first(below end: Int, where holds: (Int) -> Bool) -> Int {
            var (low, high) = (0, end)
            while low < high {
                let middle = (low + high) / 2
                if holds(middle) { high = middle } else { low = middle + 1 }
            }
            return low
        }
        let page = first(below: pages.count) { isReached(pages[$0][pages[$0].count - 1]) }
        return (page, page < pages.count ? first(below: pages[page].count) { isReached(pages[page][$0]) } : 0)
    }
}
