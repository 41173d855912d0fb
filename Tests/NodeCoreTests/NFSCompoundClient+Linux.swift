import FileAPI
import NFSProtocol
import NodeCore
import Primitives
import Simulation

// As Linux 6.1 puts them together (fs/nfs/nfs4xdr.c, `nfs4_xdr_enc_*`).
extension NFSCompoundClient {
    private typealias Make = NFSCompound
    private static let access = NFSCompound.operation(3) { $0.write(UInt32(63)) }
    private static let getAttributes = NFSCompound.operation(9) {
        $0.write(UInt32(1))
        $0.write(UInt32(1 << 3 | 1 << 4))
    }

    func root() throws -> Results { try send([Make.root, Make.lookup("s"), Make.getHandle, Self.getAttributes]) }

    func attributes(_ handle: [UInt8]) throws -> Results { try send([Make.use(handle), Self.access, Self.getAttributes]) }

    func lookup(_ name: String, in directory: [UInt8]) throws -> Results {
        try send([Make.use(directory), Make.lookup(name), Make.getHandle, Self.getAttributes])
    }

    func list(_ directory: [UInt8]) throws -> Results {
        let list = Make.operation(26) {
            for word: UInt64 in [0, 0] { $0.write(word) }
            for word: UInt32 in [8_192, 32_768, 1, 1 << 3 | 1 << 4] { $0.write(word) }
        }
        return try send([Make.use(directory), list])
    }

    /// O_CREAT with `creates`, and O_TRUNC, of a name that the client does not know; without a name of a file that it does.
    func open(_ name: String?, of handle: [UInt8], writes: Bool = false, creates: Bool = false, truncates: Bool = false) throws -> Results {
        let open = Make.operation(18) {
            for word: UInt32 in [0, writes ? 2 : 1, 0] { $0.write(word) }
            $0.write(client)
            $0.write("process")
            $0.write(UInt32(creates ? 1 : 0))
            if creates {
                // UNCHECKED4, with `size` and `mode`, or `mode` alone.
                for word: UInt32 in [0, 2, truncates ? 1 << 4 : 0, 1 << 1] { $0.write(word) }
                var values = XDRWriter()
                if truncates { values.write(UInt64(0)) }
                values.write(UInt32(0o644))
                $0.write(opaque: values.bytes)
            }
            $0.write(UInt32(name == nil ? 4 : 0))
            if let name { $0.write(name) }
        }
        return try send([Make.use(handle), open, Make.getHandle, Self.access, Self.getAttributes])
    }

    static func write(_ data: [UInt8], to file: Results, at offset: UInt64 = 0, isStable: Bool) -> [[UInt8]] {
        [Make.use(file.handle), Make.write(data, file.state, at: offset, isStable: isStable), getAttributes]
    }

    func write(_ data: [UInt8], to file: Results, isStable: Bool = true) throws -> Results {
        try send(Self.write(data, to: file, isStable: isStable))
    }

    static func commit(_ file: Results) -> [[UInt8]] { [Make.use(file.handle), Make.commit] }

    func commit(_ file: Results) throws -> Results { try send(Self.commit(file)) }

    static func read(_ count: UInt32, of file: Results) -> [[UInt8]] { [Make.use(file.handle), Make.read(file.state, at: 0, count)] }

    func read(_ count: UInt32, of file: Results) throws -> Results { try send(Self.read(count, of: file)) }

    /// All of the file, for writing.
    func lock(_ file: Results) throws -> Results {
        let all = LockRange(start: 0, length: .max)
        return try send([Make.use(file.handle), Make.lock(all, isExclusive: true, .open(file.state), by: client)])
    }

    func close(_ file: Results) throws -> Results {
        let close = Make.operation(4) {
            $0.write(UInt32(0))
            $0.write(fixed: file.state)
        }
        return try send([Make.use(file.handle), Self.getAttributes, close])
    }

    func makeDirectory(_ name: String, in directory: [UInt8]) throws -> Results {
        try send([Make.use(directory), Make.makeDirectory(name), Make.getHandle, Self.getAttributes])
    }

    /// As O_TRUNC of a file that the client knows: behind its OPEN, with the present time.
    func cut(_ file: Results) throws -> Results {
        let set = Make.operation(34) {
            $0.write(fixed: file.state)
            for word: UInt32 in [2, 1 << 4, 1 << 22] { $0.write(word) }
            $0.write(opaque: [UInt8](repeating: 0, count: 12))
        }
        return try send([Make.use(file.handle), set, Self.getAttributes])
    }

    func setMode(of handle: [UInt8]) throws -> Results {
        let set = Make.operation(34) {
            $0.write(fixed: [UInt8](repeating: 0, count: 16))
            for word: UInt32 in [2, 0, 1 << 1] { $0.write(word) }
            $0.write(opaque: [0, 0, 1, 0xed])
        }
        return try send([Make.use(handle), set, Self.getAttributes])
    }

    func remove(_ name: String, from directory: [UInt8]) throws -> Results {
        try send([Make.use(directory), Make.operation(28) { $0.write(name) }])
    }

    func rename(_ name: String, to other: String, in directory: [UInt8]) throws -> Results {
        try send([Make.use(directory), Make.saveHandle, Make.use(directory), Make.rename(name, to: other)])
    }
}
