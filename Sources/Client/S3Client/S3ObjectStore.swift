internal import NIOCore
package import Storage

/// An S3 bucket as the backend of a chunk store.
package struct S3ObjectStore: ObjectStore {
    private struct Body: ByteSource {
        let buffer: ByteBuffer
        func withMemory<Result>(_ body: (UnsafeRawBufferPointer) -> Result) -> Result { buffer.withUnsafeReadableBytes(body) }
    }

    private let client: BucketClient

    package init(_ address: BucketAddress, credentialsFile: String?) throws(BucketFailure) {
        client = try BucketClient(address, credentialsFile: credentialsFile, retry: .brief)
    }

    package var location: String { client.address.description }

    package func put(_ bytes: [UInt8], to key: String) throws(StorageError) { try call("upload to") { try client.put(bytes, to: key) } }

    package func get(_ key: String, range: Range<UInt64>) throws(StorageError) -> SharedBytes? {
        try call("read from") { try client.get(key, range: range).map { SharedBytes(Body(buffer: $0)) } }
    }

    package func copy(_ source: String, to key: String) throws(StorageError) -> Bool {
        try call("copy in") { try client.copy(source, to: key) }
    }

    package func delete(_ key: String) throws(StorageError) { try call("delete in") { try client.delete(key) } }

    package func erase(_ key: String) throws(StorageError) -> Bool { try call("delete in") { try client.erase(key) } }

    package func list(prefix: String) throws(StorageError) -> [StoredObject] {
        try call("list") { try client.list(prefix: prefix).map { StoredObject(key: $0.key, size: $0.size) } }
    }

    private func call<Value>(_ action: String, _ body: () throws -> Value) throws(StorageError) -> Value {
        do { return try body() } catch { throw .objectStore("\(action) \(location): \(error)") }
    }
}
