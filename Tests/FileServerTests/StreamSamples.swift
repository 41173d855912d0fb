import FileAPI
import Primitives

/// What a connection for operations carries.
extension WireSamples {
    mutating func basedPath() -> FilePath { FilePath(base: inode(), components: path().components) }

    static let streamedKinds = 12
    mutating func streamed(_ kind: Int) -> StreamedRequest {
        let operation: FileOperation
        switch kind {
        case 0: return .abandon
        case 1: return .perform(.document(name()), session: SessionID(number()), milliseconds: small())
        case 2: operation = .stat(path: basedPath(), followLinks: flag())
        case 3: operation = .list(path: basedPath(), cookie: number(), limit: small())
        case 4: operation = .open(path: basedPath(), mode: .read)
        case 5: operation = .open(path: basedPath(), mode: .write)
        case 6: operation = .read(handle: HandleID(number()), offset: number(), length: small())
        case 7: operation = .write(handle: HandleID(number()), offset: number())
        case 8: operation = .sync(handle: HandleID(number()))
        case 9: operation = .flush(handle: HandleID(number()))
        default: operation = .close(handle: HandleID(number()), abandon: flag())
        }
        return .perform(.plain(operation), session: SessionID(number()), milliseconds: small())
    }

    static let answerKinds = 3
    mutating func answer(_ kind: Int) -> StreamedAnswer {
        switch kind {
        case 0: return .document(name())
        case 1: return .failed(failure())
        default:
            let cost = OperationCost(
                wideAreaRoundTrips: small(), wideAreaBytes: number(), chunksFromRegion: small(), chunksFromAfar: small())
            let parts = (0..<chance.below(4)).map { _ in
                TimePart(TimePart.Cause.allCases[chance.below(12)], in: RegionID(text()), count: small(), microseconds: small())
            }
            let result = result(chance.below(Self.resultKinds)).withoutBirth
            return .plain(result, handle: flag() ? HandleID(number()) : nil, cost, parts)
        }
    }
}
