/// Settings of the HTTP server.
package struct HTTPSettings: Sendable, Hashable, Codable {
    /// Whether `/metrics` answers without a token. Default no. Advice: only where the network is trusted.
    package var openMetrics = false
    /// Whether faults may be injected through the API. Default no; `atoll up` says yes.
    package var allowFaults = false
    /// Requests in progress at once. Default 1,024, range 16 to 65,536.
    package var requestLimit = 1_024
    /// Bytes of a window of a streamed file. Default 1 MiB, range 64 KiB to 4 MiB.
    package var windowBytes = 1 << 20
    /// Windows in flight per stream. Default 4, range 1 to 64. Advice: round trip × wanted rate ÷ window.
    package var windowsInFlight = 4
    /// The certificate chain and key (mode 0600) of the HTTPS listener, in PEM format. Default: the node's own, in `tls_dir`.
    package var certificateFile: String?
    package var keyFile: String?

    package init() {}

    package enum CodingKeys: String, CodingKey, CaseIterable {
        case openMetrics = "open_metrics"
        case allowFaults = "allow_faults"
        case requestLimit = "request_limit"
        case windowBytes = "window_bytes"
        case windowsInFlight = "windows_in_flight"
        case certificateFile = "certificate_file"
        case keyFile = "key_file"
    }

    package init(from decoder: any Decoder) throws {
        let values = try decoder.container(keyedBy: CodingKeys.self)
        openMetrics = try values.decodeIfPresent(Bool.self, forKey: .openMetrics) ?? openMetrics
        allowFaults = try values.decodeIfPresent(Bool.self, forKey: .allowFaults) ?? allowFaults
        requestLimit = try values.decodeIfPresent(Int.self, forKey: .requestLimit) ?? requestLimit
        windowBytes = try values.decodeIfPresent(Int.self, forKey: .windowBytes) ?? windowBytes
        windowsInFlight = try values.decodeIfPresent(Int.self, forKey: .windowsInFlight) ?? windowsInFlight
        certificateFile = try values.decodeIfPresent(String.self, forKey: .certificateFile)
        keyFile = try values.decodeIfPresent(String.self, forKey: .keyFile)
    }
}
