/// Decides which refusals get a line. Each address has a share, so that one client cannot hide the others.
struct RefusalLimiter {
    static let window = Duration.seconds(60)
    static let (perAddress, total) = (30, 300)

    private var logged: [String: Int] = [:]
    private var count = 0
    /// Under nil are the addresses that had no line in this window.
    private var suppressed: [String?: Int] = [:]

    mutating func admits(_ address: String) -> Bool {
        guard count < Self.total, logged[address, default: 0] < Self.perAddress else {
            suppressed[logged[address] == nil ? nil : address, default: 0] += 1
            return false
        }
        logged[address, default: 0] += 1
        count += 1
        return true
    }

    /// Starts a new window, and returns how many refusals the last one suppressed.
    mutating func endWindow() -> [(address: String?, count: Int)] {
        defer { self = RefusalLimiter() }
        return suppressed.map { ($0.key, $0.value) }.sorted { $0.address ?? "" < $1.address ?? "" }
    }
}
