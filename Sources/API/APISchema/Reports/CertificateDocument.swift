package import FileAPI

/// `/v1/certificate`: the `node.pem` and `ca.pem` of a node.
package struct CertificateDocument: Sendable, Hashable, JSONEncodable {
    package var certificate: String
    package var authorities: String
    /// In a response: the certificate in `http.certificate_file`, which no update changes.
    package var https: String?
    /// In an update: the CA's signature, in hexadecimal.
    package var signature: String?

    package init(certificate: String, authorities: String, signature: String? = nil) {
        (self.certificate, self.authorities, self.signature) = (certificate, authorities, signature)
    }

    package init(json: JSON) throws(FileFailure) {
        self.init(certificate: try json.string("certificate"), authorities: try json.string("ca"), signature: json["signature"]?.text)
        https = json["https"]?.text
    }

    package func write(to writer: inout JSONWriter) {
        writer.object {
            $0.field("certificate", certificate)
            $0.field("ca", authorities)
            if let https { $0.field("https", https) }
            if let signature { $0.field("signature", signature) }
        }
    }
}
