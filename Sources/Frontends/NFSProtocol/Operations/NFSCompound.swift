package import FileAPI
package import Primitives

/// Compounds as clients send them, in the bytes of ONC RPC: RFC 8881 §18, RFC 5531 §9. For clients that are simulated or scripted; the server
/// reads them with code of its own.
package enum NFSCompound {
    /// A call by a user of AUTH_SYS, without its record mark.
    package static func record(_ operations: [[UInt8]], transaction: UInt32, user: UInt32, minor: UInt32 = 2) -> [UInt8] {
        var writer = XDRWriter()
        for word in [transaction, 0, 2, 100_003, 4, 1, 1] { writer.write(word) }
        var credential = XDRWriter()
        credential.write(UInt32(0))
        credential.write("host")
        for word in [user, user, 0] { credential.write(word) }
        writer.write(opaque: credential.bytes)
        for word: UInt32 in [0, 0] { writer.write(word) }
        writer.write("")
        writer.write(minor)
        writer.write(UInt32(operations.count))
        for operation in operations { writer.write(fixed: operation) }
        return writer.bytes
    }

    package static func operation(_ number: UInt32, _ arguments: (inout XDRWriter) -> Void = { _ in }) -> [UInt8] {
        var writer = XDRWriter()
        writer.write(number)
        arguments(&writer)
        return writer.bytes
    }

    // MARK: Sessions

    /// `verifier`: another one where the client has started anew.
    package static func exchangeID(_ name: String, verifier: UInt64 = 1) -> [UInt8] {
        operation(42) {
            $0.write(verifier)
            $0.write(name)
            for word: UInt32 in [0, 0, 0] { $0.write(word) }
        }
    }

    /// `sequence`: as EXCHANGE_ID told it. A client that is not called, over this connection, is given no delegations.
    package static func createSession(_ client: UInt64, _ sequence: UInt32, isCalled: Bool = false, sizes: ChannelSizes = ChannelSizes())
        -> [UInt8]
    {
        operation(43) {
            $0.write(client)
            for word in [sequence, isCalled ? 2 : 0] { $0.write(word) }
            for _ in 0..<2 { for word in [0, sizes.request, sizes.reply, sizes.keptReply, 16, 8, 0] { $0.write(UInt32(word)) } }
            // The program to be called, as nobody; or no way to be called.
            for word: UInt32 in isCalled ? [0x4000_0000, 1, 0] : [0, 0] { $0.write(word) }
        }
    }

    /// `highest`: the highest slot in use; `isKept`: the reply is to be there when the request comes again, whatever it is.
    package static func sequence(_ session: [UInt8], _ sequence: UInt32, slot: Int = 0, highest: Int? = nil, isKept: Bool = false)
        -> [UInt8]
    {
        operation(53) {
            $0.write(fixed: session)
            for word in [sequence, UInt32(slot), UInt32(highest ?? slot), isKept ? 1 : 0] { $0.write(word) }
        }
    }

    package static let reclaimComplete = operation(58) { $0.write(false) }

    // MARK: Names

    package static let root = operation(24)
    package static let getHandle = operation(10)
    package static let saveHandle = operation(32)
    package static func use(_ handle: [UInt8]) -> [UInt8] { operation(22) { $0.write(opaque: handle) } }
    package static func lookup(_ name: String) -> [UInt8] { operation(15) { $0.write(name) } }

    package static func makeDirectory(_ name: String) -> [UInt8] {
        operation(6) {
            $0.write(UInt32(2))
            $0.write(name)
            for word: UInt32 in [2, 0, 1 << 1] { $0.write(word) }
            $0.write(opaque: [0, 0, 1, 0xed])
        }
    }

    /// From the saved directory to the current one.
    package static func rename(_ name: String, to other: String) -> [UInt8] {
        operation(29) {
            $0.write(name)
            $0.write(other)
        }
    }

    // MARK: Files

    /// For reading and writing, by a name that is made if it is missing; nil: the current file, which the client had open before its server
    /// was another one (CLAIM_PREVIOUS).
    package static func open(_ name: String?, by client: UInt64) -> [UInt8] {
        operation(18) {
            for word: UInt32 in [0, 3, 0] { $0.write(word) }
            $0.write(client)
            $0.write("process")
            if let name {
                // OPEN4_CREATE, UNCHECKED4, with no attributes.
                for word: UInt32 in [1, 0, 0, 0, 0] { $0.write(word) }
                $0.write(name)
            } else {
                for word: UInt32 in [0, 1, 0] { $0.write(word) }
            }
        }
    }

    package static func read(_ state: [UInt8], at offset: UInt64, _ count: UInt32) -> [UInt8] {
        operation(25) {
            $0.write(fixed: state)
            $0.write(offset)
            $0.write(count)
        }
    }

    /// FILE_SYNC4, or UNSTABLE4.
    package static func write(_ data: [UInt8], _ state: [UInt8], at offset: UInt64, isStable: Bool) -> [UInt8] {
        operation(38) {
            $0.write(fixed: state)
            $0.write(offset)
            $0.write(UInt32(isStable ? 2 : 0))
            $0.write(opaque: data)
        }
    }

    /// Of all that was written.
    package static let commit = operation(5) {
        $0.write(UInt64(0))
        $0.write(UInt32(0))
    }

    // MARK: Locks

    /// The stateid by which a lock is asked for: of its file's open for the first one of its owner, then that of the owner's locks.
    package enum LockState {
        case open([UInt8])
        case locks([UInt8])
    }

    package static func lock(_ range: LockRange, isExclusive: Bool, _ state: LockState, by client: UInt64, isReclaim: Bool = false)
        -> [UInt8]
    {
        operation(12) {
            $0.write(UInt32(isExclusive ? 2 : 1))
            $0.write(isReclaim)
            $0.write(range.start)
            $0.write(range.length)
            switch state {
            case .open(let state):
                for word: UInt32 in [1, 0] { $0.write(word) }
                $0.write(fixed: state)
                $0.write(UInt32(0))
                $0.write(client)
                $0.write("process")
            case .locks(let state):
                $0.write(false)
                $0.write(fixed: state)
                $0.write(UInt32(0))
            }
        }
    }

    package static func unlock(_ range: LockRange, _ state: [UInt8]) -> [UInt8] {
        operation(14) {
            for word: UInt32 in [2, 0] { $0.write(word) }
            $0.write(fixed: state)
            $0.write(range.start)
            $0.write(range.length)
        }
    }
}
