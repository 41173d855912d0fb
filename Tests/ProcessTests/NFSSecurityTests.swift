import Foundation
import Testing

extension Processes {
    /// NFS inside TLS (RFC 9289), by a client written for it: the kernel has one since 6.5.
    @Suite(.serialized, .enabled(if: LiveMount.has("python3"), "python3 is missing"))
    struct NFSSecurityTests {
        /// What it does is chosen by the first argument; it prints one line. The others: port of NFS, address of the API, the authority's
        /// certificate, and a folder with the client's own where it shows one.
        private static let client = """
            import socket, ssl, struct, sys, urllib.request
            what, port, api, authority, own = sys.argv[1:6]

            def call(number, procedure, flavour, body=b''):
                message = struct.pack('>10I', number, 0, 2, 100003, 4, procedure, flavour, 0, 0, 0) + body
                return struct.pack('>I', 1 << 31 | len(message)) + message

            def words(stream):
                def exactly(count):
                    data = b''
                    while len(data) < count:
                        piece = stream.recv(count - len(data))
                        if not piece: raise EOFError('the server has closed the connection')
                        data += piece
                    return data
                data = exactly(struct.unpack('>I', exactly(4))[0] & 0x7fffffff)
                return struct.unpack(f'>{len(data) // 4}I', data)

            def last(stream):
                try: return stream.recv(1000)
                except ConnectionResetError: return b''

            # EXCHANGE_ID of minor version 1, alone in its compound.
            exchange = struct.pack('>4I', 0, 1, 1, 42) + bytes(8) + struct.pack('>I', 4) + b'test' + struct.pack('>3I', 0, 0, 0)
            stream = socket.create_connection(('127.0.0.1', int(port)), 30)
            if what == 'clear':
                stream.sendall(call(1, 0, 0) + call(2, 1, 0, exchange))
                assert words(stream) == (1, 1, 0, 0, 0, 0)
                print(*words(stream)[2:8])
                sys.exit()
            if what == 'early':
                stream.sendall(call(1, 0, 7) + call(2, 0, 0))
                print(last(stream))
                sys.exit()
            stream.sendall(call(1, 0, 7))
            assert words(stream) == (1, 1, 0, 0, 8, 0x53544152, 0x54544c53, 0)
            if what == 'garbage':
                stream.sendall(call(2, 0, 0))
                # An alert of TLS (RFC 8446 §5.1: content type 21), or nothing.
                print(last(stream)[:1] in (b'', b'\\x15'))
                sys.exit()
            context = ssl.create_default_context(cafile=authority)
            context.minimum_version = ssl.TLSVersion.TLSv1_3
            if what == 'old': context.minimum_version, context.maximum_version = ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_2
            if what != 'plain': context.set_alpn_protocols(['sunrpc'])
            if own: context.load_cert_chain(own + '/client.pem', own + '/client-key.pem')
            try:
                stream = context.wrap_socket(stream, server_hostname='127.0.0.1')
                stream.sendall(call(2, 0, 0))
                assert words(stream) == (2, 1, 0, 0, 0, 0)
            except (OSError, EOFError):
                print('refused')
                sys.exit()
            stream.sendall(call(3, 0, 7))
            assert words(stream) == (3, 1, 1, 1, 1)
            stream.sendall(call(4, 1, 0, exchange))
            # The compound's status, its tag, one result: that of EXCHANGE_ID.
            assert words(stream)[:11] == (4, 1, 0, 0, 0, 0, 0, 0, 1, 42, 0)
            assert b'\\natoll_nfs_tls_connections 1\\n' in urllib.request.urlopen(f'http://{api}/metrics', timeout=30).read()
            print(stream.version(), stream.selected_alpn_protocol())
            """

        private static func client(_ cluster: LocalCluster, _ what: String, certificate: String = "") throws -> String {
            let program = cluster.folder.appendingPathComponent("client.py").path
            try client.write(toFile: program, atomically: true, encoding: .utf8)
            let node = cluster.nodes[0]
            let port = try #require(node.nfs.split(separator: ":").last)
            return LiveMount.shell(
                "python3 '\(program)' \(what) \(port) \(node.http) '\(cluster.directory)/ca/ca.pem' '\(certificate)'"
            ).output
        }

        @Test func whoAsksForItGetsIt() throws {
            let cluster = try LocalCluster(regions: ["a"])
            defer { cluster.end() }
            #expect(try Self.client(cluster, "inside") == "TLSv1.3 sunrpc\n")
            // As the kernel's client does it, whose helper offers no name of a protocol.
            #expect(try Self.client(cluster, "plain") == "TLSv1.3 None\n")
            #expect(try Self.client(cluster, "old") == "refused\n")
            // What comes with the call, or in the place of the handshake, is not answered.
            #expect(try Self.client(cluster, "early") == "b''\n")
            #expect(try Self.client(cluster, "garbage") == "True\n")
            #expect(try Self.client(cluster, "clear") == "0 0 0 0 0 0\n")
        }

        @Test func whereItIsRequired() throws {
            let cluster = try LocalCluster(regions: ["a"])
            defer { cluster.end() }
            #expect(cluster.run(["down"]).status == 0)
            let config = "\(cluster.directory)/nodes/\(cluster.nodes[0].name)/config.yaml"
            let text = try String(contentsOfFile: config, encoding: .utf8)
            try #require(text.contains("tls: allowed") && text.contains("require_certificate: false"), "\(text)")
            let half = text.replacing("require_certificate: false", with: "require_certificate: true")
            try half.write(toFile: config, atomically: true, encoding: .utf8)
            let refused = LocalCluster.run(["node", "--config", config], limit: 60)
            #expect(refused.status != 0 && refused.errors.contains("nfs.require_certificate: needs nfs.tls: required"), "\(refused)")
            try half.replacing("tls: allowed", with: "tls: required").write(toFile: config, atomically: true, encoding: .utf8)
            let up = cluster.run(["up", "--detach"])
            try #require(up.status == 0, "\(up.errors)")
            // MSG_DENIED, AUTH_ERROR, AUTH_TOOWEAK.
            #expect(try Self.client(cluster, "clear") == "1 1 5\n")
            #expect(try Self.client(cluster, "inside") == "refused\n")
            let own = cluster.folder.appendingPathComponent("own").path
            let issued = cluster.run(["ca", "issue", "\(cluster.directory)/ca", own, "--client", "tester"])
            #expect(issued.status == 0, "\(issued.errors)")
            #expect(try Self.client(cluster, "inside", certificate: own) == "TLSv1.3 sunrpc\n")
        }

        @Test func rulesForMachines() throws {
            let cluster = try LocalCluster(regions: ["a"])
            defer { cluster.end() }
            #expect(cluster.run(["down"]).status == 0)
            let config = "\(cluster.directory)/nodes/\(cluster.nodes[0].name)/config.yaml"
            let text = try String(contentsOfFile: config, encoding: .utf8)
            try #require(text.contains("rules: []"), "\(text)")
            func write(_ rules: String) throws {
                try text.replacing("rules: []", with: "rules: [\(rules)]").write(toFile: config, atomically: true, encoding: .utf8)
            }
            for (rule, why) in [
                ("{network: 10.0.0.0/33, access: none}", "nfs.rules[0].network: \"10.0.0.0/33\" is not a valid network"),
                (
                    "{network: '::/0', access: none}, {network: 10.0.0.1, access: rw}",
                    "nfs.rules[1].access: must be read-write, read-only or none"
                ),
                ("{network: 10.0.0.1, access: none, squash: some}", "nfs.rules[0].squash: must be root, none or all"),
                ("{network: 10.0.0.1}", "nfs.rules[0].access: is missing"),
                ("{network: 10.0.0.1, access: none, sqash: all}", "nfs.rules.sqash: "),
            ] {
                try write(rule)
                let refused = LocalCluster.run(["node", "--config", config], limit: 60)
                #expect(refused.status != 0 && refused.errors.contains(why), "\(rule): \(refused)")
            }
            try write("{network: 127.0.0.0/8, access: none}")
            let up = cluster.run(["up", "--detach"])
            try #require(up.status == 0, "\(up.errors)")
            // MSG_DENIED, AUTH_ERROR, AUTH_TOOWEAK.
            #expect(try Self.client(cluster, "clear") == "1 1 5\n")
        }
    }
}
