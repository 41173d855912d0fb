import Namespace
import Primitives

/// The snapshots that a mount's session has left, and that its kernel may still use. They share their unchanged parts with the present
/// tree. A checkpoint has none of them, apart from the files that are open.
struct EarlierViews {
    /// Beyond this the oldest is dropped, and requests for it fail as stale.
    static let capacity = 64

    struct View {
        let tree: NamespaceTree
        let numbers: SessionNumbers
    }

    /// False until the client asks for views.
    private var isWanted = false
    /// Whether the client lets a file that has only grown continue from one view to the next. A mount with passthrough would give that file a second
    /// kernel inode, and the readers of the first would then see a part of the writes to the second.
    private(set) var followsAppends = false
    private var views = OrderedTable<UInt64, View>()

    subscript(number: UInt64) -> View? { views[number] }

    var trees: [NamespaceTree] { views.map(\.value.tree) }

    mutating func add(_ view: @autoclosure () -> View, as number: UInt64) {
        guard isWanted else { return }
        views[number] = view()
        if views.count > Self.capacity { _ = views.removeFirst() }
    }

    /// Returns the trees that are released.
    mutating func keep(_ numbers: [UInt64], from first: UInt64, followsAppends: Bool) -> [NamespaceTree] {
        (isWanted, self.followsAppends) = (true, followsAppends)
        return views.keys.filter { $0 < first && !numbers.contains($0) }.compactMap { views.remove($0)?.tree }
    }
}
