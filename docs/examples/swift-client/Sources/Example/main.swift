import AtollClient
import Foundation

let client = try await Client.connect()
try await client.createVolume("example", allowExisting: true)

let writer = try await client.openVolume("example")
try await writer.write(Data("Hello from Swift".utf8), to: "/notes/hello.txt")
let receipt = try await writer.commit(message: "Add a note")
print("committed version \(receipt.version)")
await writer.close()

let reader = try await client.openVolume("example", readOnly: true)
for entry in try await reader.list("/notes") {
    let data = try await reader.read("/notes/\(entry.name)")
    print("\(entry.name): \(String(decoding: data, as: UTF8.self))")
}
await reader.close()
