import APISchema
import Primitives
import S3Protocol
import Testing

/// The expected signatures are the examples of the Amazon S3 API Reference, "Authenticating Requests (AWS Signature Version 4)".
@Suite struct SignatureTests {
    let signer = SignatureV4(
        secret: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", time: WallTime(amzDate: "20130524T000000Z")!, region: "us-east-1")
    let seed = "4f232c4386841ef735655705268965c44a0e4690baa4adea153f7db9fa80a0a9"
    let body = chunks([
        "ad80c730a21e5b8d04586a2213dd63b9a0e99e0e2307b0ade35a65485a288648",
        "0055627c9e194cb4542bae2aa5492e3c1575bbb81b612b7d234b86a503ef5497",
        "b6c6ea8a5354eaf15b3cb7646744f4275b71ea724fed81ceb9323e279d449df9",
    ])

    static func chunks(_ signatures: [String]) -> String {
        zip([65_536, 1_024, 0], signatures).map { "\(String($0, radix: 16));chunk-signature=\($1)\r\n" + String(repeating: "a", count: $0) }
            .joined(separator: "\r\n")
    }

    func decode(_ text: String, seed: String?, step: Int = 4_096) throws -> (bytes: Int, trailers: [String: String]) {
        var decoder = ChunkedDecoder(signer: seed.map { _ in signer }, seed: seed ?? "")
        var count = 0
        let bytes = Array(text.utf8)
        for start in stride(from: 0, to: bytes.count, by: step) {
            try bytes[start...].prefix(step).withUnsafeBytes { try decoder.feed($0) { count += $0.count } }
        }
        return (count, try decoder.finish())
    }

    @Test func signsARequest() {
        let signature = signer.sign(
            method: "GET", path: "/", query: [("prefix", "J"), ("max-keys", "2")],
            headers: [
                ("host", "examplebucket.s3.amazonaws.com"), ("x-amz-content-sha256", SignatureV4.emptyPayload),
                ("x-amz-date", "20130524T000000Z"),
            ],
            payload: SignatureV4.emptyPayload)
        #expect(signature == "34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7")
    }

    @Test(arguments: [1, 7, 100_000]) func decodesSignedChunks(step: Int) throws {
        #expect(try decode(body + "\r\n", seed: seed, step: step).bytes == 66_560)
    }

    @Test func refusesAChangedChunk() {
        let changed = String(decoding: body.utf8.enumerated().map { $0 == 500 ? 98 : $1 }, as: UTF8.self)
        let error = #expect(throws: S3Error.self) { try decode(changed, seed: seed) }
        #expect(error?.code == .signatureDoesNotMatch)
    }

    @Test func verifiesASignedTrailer() throws {
        let seed = "106e2a8a18243abcf37539882f36619c00e2dfc72633413f02d3b74544bfeb8e"
        let chunks = Self.chunks([
            "b474d8862b1487a5145d686f57f013e54db672cee1c953b3010fb58501ef5aa2",
            "1c1344b170168f8e65b41376b44b20fe354e373826ccbbe2c1d40a8cae51e5c7",
            "2ca2aba2005185cf7159c6277faf83795951dd77a3a99e6e65d5c9f85863f992",
        ])
        let signature = "\r\nx-amz-trailer-signature:d81f82fc3505edab99d459891051a732e8730629a2e4a59689829ca17fe2e435\r\n\r\n"
        #expect(
            try decode(chunks + "x-amz-checksum-crc32c:sOO8/Q==" + signature, seed: seed).trailers == ["x-amz-checksum-crc32c": "sOO8/Q=="])
        #expect(throws: S3Error.self) { try decode(chunks + "x-amz-checksum-crc32c:AAAAAA==" + signature, seed: seed) }
    }

    @Test(arguments: [
        "", "3\r\nabc\r\n", "3\r\nabcd\r\n0\r\n", "-1\r\n", "ffffffffffffffff\r\n", "0\r\nname\r\n",
        String(repeating: "0", count: 600) + "\r\n",
    ])
    func refusesMalformedChunks(text: String) {
        #expect(throws: S3Error.self) { try decode(text, seed: nil) }
    }
}

@Suite struct S3EncodingTests {
    @Test(arguments: zip([Checksum.Algorithm.crc32, .crc32c, .crc64nvme], ["cbf43926", "e3069283", "ae8b14860a799888"]))
    func crcsMatchTheirCheckValuesAndCombine(algorithm: Checksum.Algorithm, check: String) {
        #expect(Hex.encode(algorithm.of("123456789".utf8)) == check)
        var random = SeededGenerator(seed: 1)
        let parts = [1_001, 0, 1, 4_096, 77].map { (0..<$0).map { _ in UInt8(random.below(256)) } }
        #expect(algorithm.combining(parts.map { (algorithm.of($0), UInt64($0.count)) }) == algorithm.of(parts.joined()))
    }

    @Test func datesRoundTrip() {
        let time = WallTime(nanoseconds: 1_369_353_601_000_000_000)
        #expect(
            [time.amzDate, time.httpDate, time.xmlDate] == [
                "20130524T000001Z", "Fri, 24 May 2013 00:00:01 GMT", "2013-05-24T00:00:01.000Z",
            ])
        #expect(WallTime(httpDate: time.httpDate) == time)
        for text in ["", "20130231T000000Z", "99991231T000000Z", "2013052éT00000Z"] { #expect(WallTime(amzDate: text) == nil) }
    }

    @Test func textStaysTextInXML() {
        let document = XML("Delete", [XML("Key", text: " <a>&amp;]]>\r\n\té ")])
        #expect(XML(parsing: document.document) == document)
    }

    @Test(arguments: [
        "", "<a>", "<a/><b/>", "<!DOCTYPE a [<!ENTITY e 'x'>]><a>&e;</a>",
        String(repeating: "<a>", count: 99) + String(repeating: "</a>", count: 99),
    ])
    func refusesXML(text: String) { #expect(XML(parsing: Array(text.utf8)) == nil) }

    @Test func decodersSurviveMutatedInput() {
        var random = SeededGenerator(seed: 2)
        let samples = [XML("a", [XML("b", text: "c&é")]).document, Array("3;chunk-signature=0\r\nabc\r\n0\r\nk:v\r\n\r\n".utf8)]
        for round in 0..<10_000 {
            var bytes = samples[round % 2]
            for _ in 0...random.below(3) {
                bytes[random.below(bytes.count)] = round % 4 < 2 ? UInt8(random.below(256)) : bytes[random.below(bytes.count)]
            }
            _ = XML(parsing: bytes)
            var (decoder, emitted) = (ChunkedDecoder(signer: nil, seed: ""), 0)
            try? bytes.withUnsafeBytes { try decoder.feed($0) { emitted += $0.count } }
            #expect(emitted < bytes.count)
        }
    }
}
