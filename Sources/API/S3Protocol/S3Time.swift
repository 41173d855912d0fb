internal import APISchema
internal import Glibc
package import Primitives

extension WallTime {
    /// `20130524T000000Z`
    package var amzDate: String { rfc3339.filter { $0 != "-" && $0 != ":" } }

    /// `2013-05-24T00:00:00.000Z`. Whole seconds, so that a listing agrees with `Last-Modified`.
    package var xmlDate: String { rfc3339.dropLast() + ".000Z" }

    package init?(amzDate text: String) {
        guard text.utf8.count == 16 else { return nil }
        func number(_ start: Int, _ length: Int = 2) -> Int32 { Int32(text.dropFirst(start).prefix(length)) ?? 0 }
        var civil = tm()
        (civil.tm_year, civil.tm_mon, civil.tm_mday) = (number(0, 4) - 1_900, number(4) - 1, number(6))
        (civil.tm_hour, civil.tm_min, civil.tm_sec) = (number(9), number(11), number(13))
        let (nanoseconds, overflow) = Int64(timegm(&civil)).multipliedReportingOverflow(by: 1_000_000_000)
        guard !overflow, WallTime(nanoseconds: nanoseconds).amzDate == text else { return nil }
        self = WallTime(nanoseconds: nanoseconds)
    }

    package init?(httpDate text: String) {
        let fields = text.split { $0 == " " || $0 == ":" }.map(String.init)
        guard fields.count == 8, let month = Self.months.firstIndex(of: fields[2]) else { return nil }
        self.init(amzDate: "\(fields[3])\(month < 9 ? "0" : "")\(month + 1)\(("0" + fields[1]).suffix(2))T\(fields[4...6].joined())Z")
    }
}
