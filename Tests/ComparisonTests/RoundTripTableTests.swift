import Comparison
import FileTrace
import Foundation
import Primitives
import SettingsFiles
import Testing
import Workloads

@Suite struct RoundTripTableTests {
    private func map(_ text: String, _ path: String = "t.csv") throws -> RegionMap {
        try RegionMapSource(Array(text.utf8), path: path).map()
    }

    @Test func directionsThatDisagreeAreNamed() throws {
        let source = try RegionMapSource(Array(",a,b,c\na,,400,20\nb,80,,31\nc,22,30,\n".utf8), path: "t.csv")
        #expect(source.warnings == ["a to b is 400 ms, but the way back is 80 ms; using their mean, 240 ms"])
    }

    private func expectUsual(_ map: RegionMap) {
        #expect(RegionChoice.regions(of: map) == ["zrh", "nyc", "sao"] && map.regions.count == 3)
        let found = [("zrh", "nyc"), ("sao", "zrh"), ("nyc", "sao")].map { map.roundTrip(RegionID($0.0), RegionID($0.1)) }
        #expect(found == [.microseconds(85_500), .milliseconds(1_205), .milliseconds(115)])
    }

    static let matrix = ",zrh,nyc,sao\nzrh,0.8,85.5,1205\nnyc,85.5,0.9,115\nsao,1205,115,1.3\n"

    @Test(arguments: [
        matrix,
        "\u{FEFF}Round trips, December;;;\r\nfrom \\ to;zrh;nyc;sao\r\nzrh;;85,5 ms;1.205 ms\r\nnyc;85,5 ms;;115 ms\r\nsao;1\u{A0}205;115;\r\n;;;",
        "\tzrh\tnyc\tsao\rzrh\t-\t85.5\t1205\rnyc\t\t-\t115\rsao\t\t\t-",
        ",zrh,nyc,sao\nzrh\nnyc,85.5\nsao,1205,115", ",nyc,sao\nzrh,85.5,1205\nnyc,,115", ",zrh,nyc\nnyc,85.5\nsao,1205,115",
        ",zrh,nyc,sao\nzrh,0,85.5,1205\nnyc,0,0,115\nsao,0,0,0", "zrh,nyc,sao\nzrh,0,80,1200\nnyc,91,0,110\nsao,1210,120,n/a",
        "Report,2026\n,,,\n,,ZRH,,NYC,SAO,Remarks\n,,-,,-,-\n,zrh,,,85.5,1205,ok\n   \n,nyc,,,,115,ok\nSource: pings\n,Total,0,,85.5,1320",
        "RTT in seconds\n,zrh,nyc,sao\nzrh,,0.0855,1.205\nnyc,,,115 ms", "From,To,,\n,zrh,nyc,sao\nzrh,,85.5,1205\nnyc,,,115",
        "zrh (ms),nyc (ms),sao (ms),region\n,85.5,1205,zrh\n,,115,nyc",
        "zrh,nyc,85.5\nzrh,sao,1205\nnyc,sao,115", "Site A;Site B;Ping\nzrh;nyc;85,5\nzrh;sao;1,205 s\nnyc;sao;115000 µs",
        "sep=,\n# Exported: today; by \"us\nDetails,,Values\nfrom , to, Rtt Ms,\n,,ms\n ZRH ,nyc,８５．５\nzrh.,sao,\"1,205\"\nnyc,sao,1.15E+02",
        "\"rtt_s\",\"to\",\"from\",\"note\"\n\"0,0855\",nyc,zrh,\"a \"\"b\"\";\nc\"\n\"1,205\",sao,zrh\n\"0,115\",sao,nyc\n1.4,,Total",
        "```csv\n,src,dst,min,avg,max\n0,zrh,nyc,1,85,999\n1,nyc,zrh,1,86,999\n2,zrh,sao,1,1205,2000\n3,nyc,sao,1,115,999\n```",
        "## Pings\n\nMeasured today, by us.\n\n| | zrh | nyc | sao |\n|:--|--:|--:|--:|\n| **zrh** | - | **85.5** | 1205 |\n| `nyc` | | | 115 |",
        "From | To | RTT (ms)\n---|---|---\nzrh | nyc | 85,5\nzrh | sao | 1205\nnyc | sao | 115",
        "┌─────┬─────┬──────┐\n│ zrh │ nyc │ 85.5 │\n│ zrh │ sao │ 1205 │\n│ nyc │ sao │  115 │\n└─────┴─────┴──────┘",
        "Pings of 2026\n\n      zrh   nyc   sao\nzrh        85.5  1205\nnyc  85.5         115\nsao  1205   115",
        "from  zrh  nyc      sao\n----  ---  -------  -------\nzrh        85,5 ms  1205 ms\nnyc                 115 ms",
        "     zrh  nyc  sao\nzrh    0 85.5 1205\nnyc 85.5    0  115\nsao 1205  115    0",
        "zrh nyc sao\nzrh - 85.5 1205\nnyc - - 115\nsao - - -", "zrh nyc sao\nzrh 0\nnyc 85.5 0\nsao 1205 115 0",
        "zrh nyc 85.5\nzrh  sao   1205\nnyc sao 115 ms", "from to rtt (s)\nzrh nyc 0.0855\nzrh sao 1.205\nnyc sao 0.115",
        "Round trips in seconds\nzrh nyc 0.0855\nzrh sao 1.205\nnyc sao 0.115",
    ])
    func everyFormGivesTheSameRoundTrips(text: String) throws {
        let source = try RegionMapSource(Array(text.utf8), path: "t.CSV")
        expectUsual(try source.map())
        #expect(try map(source.yaml, "map.yaml") == source.map(), "the cluster's copy is the same map")
    }

    @Test func encodingsAndNames() throws {
        let wide: [UInt8] = [0xFF, 0xFE] + Self.matrix.utf8.flatMap { [$0, 0] }
        expectUsual(try RegionMapSource(wide, path: "t.txt").map())
        let legacy: [UInt8] = Array("zrh,S".utf8) + [0xE3] + Array("o Paulo,205".utf8)
        #expect(try RegionMapSource(legacy, path: "t.csv").map().regions.map(\.title) == ["São Paulo", "zrh"])
        let source = try RegionMapSource(
            Array("São Paulo,東京,250\nSa\u{303}o Paulo,\"US \"\"East\"\"\",115\n東京,us-east,150".utf8), path: "t.csv")
        #expect(try RegionChoice.regions(of: source.map()) == ["sao-paulo", "region-2", "us-east"])
        #expect(try map(source.yaml, "map.yaml") == source.map())
    }

    @Test(arguments: [
        ("", "t.csv:1: no table of round trips found"),
        ("from,to,rtt\n", "t.csv:1: no table of round trips found"),
        ("\n,a,b\na,,about 5\nb,5,", "t.csv:3: row 3, column 3: invalid round trip 'about 5'"),
        ("from,to,rtt\na,b,5\na,c,#DIV/0!", "row 3, column 3: invalid round trip '#DIV/0!'"),
        ("a,b,5\na,c,inf", "row 2, column 3: invalid round trip 'inf'"),
        ("a,b,-5", "row 1, column 3: out-of-range round trip '-5'"),
        ("a;b;1,205", "row 1, column 3: ambiguous number '1,205'"),
        ("from,to,rtt\na,b,85,5", "row 2, column 4: number in a column without a heading"),
        (",a,b\na,0,85,5\nb,85,5,0", "row 2, column 4: number in a column without a heading"),
        ("a,b,85,5", "row 1, column 4: several columns could hold the round trip"),
        ("from,to,rtt\n,b,5", "row 2, column 1: missing region name"),
        (",a,b\na,,5\nb,5\nA,,6", "row 4, column 1: duplicate region 'a'"),
        (",a,b\naa,1,5\nb,5,1", "row 2, column 1: region 'aa' has no column, and 'a' has no row"),
        ("a,b,5\na,\"c,5", "row 2, column 2: unterminated quote"),
        (",fra,nyc\nFrankfurt,,85\nNew York,86,", "region 'frankfurt' has no column, and 'fra' has no row"),
        ("a b c\na 5 6\nb 7", "row 3: values are missing, and the columns are not aligned"),
        ("a  b  5\na  c  timeout", "row 2, column 3: invalid round trip 'timeout'"),
        ("site,latitude,longitude\nfra,50,8\nams,52,4", "no table of round trips found"),
        ("a,b,0", "no round-trip times"),
    ])
    func errorsNameTheCell(text: String, expected: String) {
        let error = #expect(throws: SettingsError.self) { try map(text) }
        #expect(error?.description.contains(expected) == true, "\(error?.description ?? "none")")
    }

    @Test func onlyRoundTripsAreRequired() throws {
        let links = "links: [{between: [zrh, nyc], rtt_ms: 85.5}, {between: [zrh, sao], rtt_ms: 1205}, {between: [nyc, sao], rtt_ms: 115}]"
        for regions in ["", "regions: [zrh, nyc, sao]\n", "regions:\n  zrh:\n  nyc: {}\n  sao: {title: S}\n"] {
            expectUsual(try map(regions + links, "t.yaml"))
        }
        let table = try map(Self.matrix)
        #expect(table.name == "t" && table.betweenZones == .milliseconds(1))
        #expect(table.source == "t.csv (defaults: 5 Gbit/s per link, $0.02 per GB, 1 MiB flow window)")
        #expect(table.links.allSatisfy { $0.bytesPerSecond == 625_000_000 && $0.dollarsPerGigabyte == 0.02 && $0.flowWindow == 1 << 20 })
    }

    @Test func allThatIsMissingIsReportedAtOnce() {
        let error = #expect(throws: SettingsError.self) { try map("regions: [a, b, c]\nlinks:\n- between: [a, b]\n- rtt_ms: 5", "t.yaml") }
        #expect(error?.reason == "missing links[0].rtt_ms (line 3), links[1].between (line 4)")
    }

    @Test func namesMayHaveSpacesBetweenWideColumns() throws {
        let table = try map(
            """
            Source       East US  East US 2  West Europe
            East US               8          85
            East US 2    8
            West Europe  85
            """, "t.txt")
        #expect(table.regions.map(\.title) == ["East US", "East US 2", "West Europe"])
        #expect(table.links.map(\.roundTrip.inMilliseconds) == [8, 85, 8, 85])
    }

    @Test(arguments: [
        ("a,b,5\nc,d,5\na,c,", ["a", "b"], "a and c, a and d, b and c, b and d"),
        (",a,b,c,d\na,,5,,7\nb,5,,6,8\nc,,6,,\nd,7,8,,", ["a", "b", "d"], "a and c, c and d"),
        ("Source,a,b,c\na,,80,170\nb,81,,230\nd,240,20,", ["a", "b", "c"], "c and d"),
        ("from,c,d\na,80,170\nb,81,230", ["a", "c"], "a and b, c and d"),
        ("links: [{between: [a, b], rtt_ms: 5}, {between: [c, d], rtt_ms: 5}]", ["a", "b"], "a and c, a and d, b and c, b and d"),
    ])
    func gapsAreRefusedOnlyAmongTheRegionsThatRun(text: String, usual: [String], gaps: String) throws {
        let table = try map(text, "t.txt")
        #expect(table.hasGaps && RegionChoice.regions(of: table) == usual)
        #expect(try !table.restricted(to: usual).hasGaps)
        let error = #expect(throws: UnknownRegion.self) { try table.restricted(to: ["a", "b", "c", "d"]) }
        #expect(error?.description.hasPrefix("the map t has no round-trip time between \(gaps);") == true)
    }

    @Test func anEditKeepsTheRestOfTheMapAndIsNamed() throws {
        var source = try RegionMapSource(Array("links: [{between: [a, b], rtt_ms: 5, gbps: [1, 2]}]".utf8), path: "mine.yaml")
        #expect(try map(source.yaml, "map.yaml").name == "mine")
        try source.setRoundTrip(between: ["b", "a"], milliseconds: 50)
        try source.setRoundTrip(between: ["a", "c"], milliseconds: 7.5)
        let edited = try map(source.yaml, "map.yaml")
        #expect(edited.name == "mine-edited" && edited.source.hasPrefix("edited round-trip times"))
        #expect(edited.links.map(\.roundTrip.inMilliseconds) == [50, 7.5, 50, 7.5])
        #expect(edited.links.map { $0.bytesPerSecond / 125_000_000 } == [1, 5, 2, 5])
    }

    @Test func defaultRegionsAndPrimary() throws {
        let aws = try SettingsLibrary.map("aws")
        var copy = aws
        copy.fileOrder = aws.regions.map(\.id)
        #expect(RegionChoice.regions(of: aws) == RegionChoice.standard && RegionChoice.regions(of: copy) == RegionChoice.standard)
        copy.fileOrder?.reverse()
        #expect(RegionChoice.regions(of: copy) == ["us-west-2", "us-east-1", "eu-west-1"])
        #expect(RegionChoice.regions(of: try SettingsLibrary.map("toy")) == ["east", "north", "south"])

        let trace = Trace(name: "t", home: "sa-east-1", clients: [], events: [])
        let home = RegionChoice.home(of: trace, moves: [])
        let regions = RegionChoice.regions(of: aws, for: trace, home: home)
        #expect(regions == RegionChoice.standard + ["sa-east-1"] && RegionChoice.primary(among: regions, home: home) == "sa-east-1")
        #expect(RegionChoice.primary(among: ["a", "b"], home: home) == "a")
        #expect(RegionChoice.home(of: trace, moves: ["sa-east-1=eu-west-1"]) == nil)
    }
}
