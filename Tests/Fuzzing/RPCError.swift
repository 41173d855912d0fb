/// Stands in for the CSI driver's error, so that its protobuf decoder builds without the rest of the driver.
struct RPCError: Error {
    enum Code { case invalidArgument, unimplemented }
    init(_ code: Code, _ message: String) {}
}
