/// A file of a volume as the model has it. It stays the same file while it is written in place and renamed; who puts a whole
/// file under a name makes another one.
struct VolumeFile: Hashable {
    let identity: UInt64
    var value: UInt64
}

/// What a client staged, in the order in which it did.
enum StagedChange: Hashable, Sendable {
    case put(Int, UInt64)
    case remove(Int)
    case edit(Int, UInt64)
    case move(Int, to: Int)
}

/// The files of a version by their names, which are numbers. None has two.
struct VolumeFiles: Hashable {
    private(set) var files: [Int: VolumeFile] = [:]  // looked up only
    /// By identity.
    private var places: [UInt64: Int] = [:]  // looked up only

    var names: [Int] { files.keys.sorted() }
    var values: [Int: UInt64] { files.mapValues(\.value) }  // any order: a dictionary again
    func name(of identity: UInt64) -> Int? { places[identity] }
    func file(_ identity: UInt64) -> VolumeFile? { places[identity].flatMap { files[$0] } }

    subscript(_ name: Int) -> VolumeFile? {
        get { files[name] }
        set {
            if let old = files[name] { places[old.identity] = nil }
            if let newValue {
                if let other = places[newValue.identity] { files[other] = nil }
                places[newValue.identity] = name
            }
            files[name] = newValue
        }
    }

    /// What a session has that began here; `next` gives new files their identity.
    func after(_ changes: [StagedChange], _ next: inout UInt64) -> VolumeFiles {
        var out = self
        for change in changes {
            switch change {
            case .remove(let name): out[name] = nil
            case .move(let from, let to): out[to] = out[from]
            case .edit(let name, let value) where out[name] != nil: out[name]?.value = value
            case .put(let name, let value), .edit(let name, let value):
                next += 1
                out[name] = VolumeFile(identity: next, value: value)
            }
        }
        return out
    }
}
