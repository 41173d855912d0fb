package import FileAPI
package import Namespace

// The namespace counts the root directory against its inode limit. A file quota does not.

extension Quota {
    package init(_ settings: NamespaceSettings) {
        self.init(bytes: settings.maximumBytes, files: settings.maximumInodes.map { max($0, 1) - 1 })
    }
}

extension QuotaChange {
    package func applied(to settings: NamespaceSettings) -> NamespaceSettings {
        var changed = settings
        if let bytes { changed.maximumBytes = bytes == 0 ? nil : bytes }
        if let files { changed.maximumInodes = files == 0 ? nil : min(files, .max - 1) + 1 }
        return changed
    }
}
