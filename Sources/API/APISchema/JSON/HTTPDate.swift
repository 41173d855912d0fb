internal import Glibc
package import Primitives

extension WallTime {
    package static let months = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"]

    /// `Fri, 24 May 2013 00:00:00 GMT`
    package var httpDate: String {
        var (time, civil) = (time_t(seconds), tm())
        gmtime_r(&time, &civil)
        let weekday = ["Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"][Int(civil.tm_wday)]
        let fields = rfc3339.split { "-TZ".contains($0) }
        return "\(weekday), \(fields[2]) \(Self.months[Int(civil.tm_mon)]) \(fields[0]) \(fields[3]) GMT"
    }
}
